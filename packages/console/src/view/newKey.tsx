import { useState } from 'preact/hooks'
import { readKey, utf8, writtenKey } from '../data/bytes.js'
import { drafts, NEW_KEY } from '../data/drafts.js'
import { writeKey } from '../data/gateway.js'
import { fieldsOf } from './fields.js'
import { hrefOf } from './route.js'

function keepDraft(form: HTMLFormElement): void {
  const field = fieldsOf(form)
  if (field('value') === '') drafts.delete(NEW_KEY)
  else drafts.set(NEW_KEY, { name: field('key'), text: field('value'), revision: 0 })
}

export function NewKey({ prefix, written }: { prefix: string; written: () => void }) {
  const [problem, setProblem] = useState('')
  const [isBusy, setIsBusy] = useState(false)
  const [draft] = useState(drafts.get(NEW_KEY))
  const save = async (form: HTMLFormElement): Promise<void> => {
    const field = fieldsOf(form)
    const key = readKey(field('key'))
    try {
      if (!(await writeKey(key, utf8(field('value')), 0))) {
        setProblem('This key already exists.')
        return
      }
    } catch (error) {
      setProblem((error as Error).message)
      return
    }
    drafts.delete(NEW_KEY)
    location.hash = hrefOf('keys', { prefix, key: writtenKey(key) })
    written()
  }
  return (
    <form
      class="detail"
      onInput={event => keepDraft(event.currentTarget)}
      onSubmit={event => {
        event.preventDefault()
        setIsBusy(true)
        void save(event.currentTarget).finally(() => setIsBusy(false))
      }}
    >
      <h2>New key</h2>
      <label>
        Key
        <input
          name="key"
          defaultValue={draft?.name ?? prefix}
          required
          readOnly={isBusy}
          spellcheck={false}
          autocapitalize="none"
        />
      </label>
      <label>
        Value
        <textarea
          name="value"
          rows={8}
          readOnly={isBusy}
          spellcheck={false}
          defaultValue={draft?.text ?? ''}
        />
      </label>
      {problem !== '' && (
        <p role="alert" class="problem">
          {problem}
        </p>
      )}
      <p class="buttons">
        <a href={hrefOf('keys', { prefix })} onClick={() => drafts.delete(NEW_KEY)}>
          Cancel
        </a>
        <button disabled={isBusy}>Save</button>
      </p>
    </form>
  )
}
