import type { ComponentChildren } from 'preact'
import { useRef, useState } from 'preact/hooks'

interface SureProps {
  readonly label: string
  readonly question: string
  readonly consequence: ComponentChildren
  readonly act: () => Promise<unknown>
  readonly done?: () => void
}

/** A button for what cannot be taken back: it asks first, and tells if it did not work. */
export function Sure({ label, question, consequence, act, done }: SureProps) {
  const dialog = useRef<HTMLDialogElement>(null)
  const [problem, setProblem] = useState('')
  const [isBusy, setIsBusy] = useState(false)
  const go = async (): Promise<void> => {
    setIsBusy(true)
    try {
      await act()
      dialog.current?.close()
      done?.()
    } catch (error) {
      setProblem((error as Error).message)
    }
    setIsBusy(false)
  }
  return (
    <>
      <button
        type="button"
        onClick={() => {
          setProblem('')
          dialog.current?.showModal()
        }}
      >
        {label}
      </button>
      <dialog ref={dialog} aria-label={question}>
        <h2>{question}</h2>
        <p>{consequence}</p>
        {problem !== '' && (
          <p role="alert" class="problem">
            {problem}
          </p>
        )}
        <p class="buttons">
          <button type="button" autofocus onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button type="button" class="danger" disabled={isBusy} onClick={() => void go()}>
            {label}
          </button>
        </p>
      </dialog>
    </>
  )
}
