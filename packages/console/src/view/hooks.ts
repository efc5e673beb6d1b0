import { useEffect, useRef, useState } from 'preact/hooks'
import type { RefObject } from 'preact'
import { Refusal } from '../data/refusal.js'
import { session } from '../data/session.js'
import type { Store } from '../data/store.js'

export function useStore<Value>(store: Store<Value>): Value {
  const [value, setValue] = useState(store.value)
  useEffect(() => {
    const take = (): void => setValue(() => store.value)
    take()
    return store.follow(take)
  }, [store])
  return value
}

export interface Loaded<Value> {
  /** Null: it has not come, or will not. */
  readonly value: Value | null
  readonly refusal: Refusal | null
  readonly isLoading: boolean
  readonly again: () => void
}

/** Asks once, and again when `about` changes or somebody logs in or out. Late answers are dropped. */
export function useLoaded<Value>(
  load: (signal: AbortSignal) => Promise<Value>,
  about: readonly unknown[],
): Loaded<Value> {
  const [state, setState] = useState<Omit<Loaded<Value>, 'again'>>(EMPTY)
  const [round, setRound] = useState(0)
  const who = useStore(session)
  useEffect(() => {
    const left = new AbortController()
    setState(({ value }) => ({ value, refusal: null, isLoading: true }))
    load(left.signal).then(
      value => {
        if (!left.signal.aborted) setState({ value, refusal: null, isLoading: false })
      },
      (error: unknown) => {
        if (left.signal.aborted) return
        const refusal = error instanceof Refusal ? error : new Refusal('other', String(error))
        setState({ value: null, refusal, isLoading: false })
      },
    )
    return () => left.abort()
  }, [...about, round, who?.token])
  return { ...state, again: () => setRound(now => now + 1) }
}

const EMPTY = { value: null, refusal: null, isLoading: true } as const

/** The width that an element has got, followed as it changes. */
export function useWidth(first: number): [RefObject<HTMLDivElement | null>, number] {
  const element = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(first)
  useEffect(() => {
    const observer = new ResizeObserver(([entry]) => {
      if (entry !== undefined && entry.contentRect.width > 0) setWidth(Math.floor(entry.contentRect.width))
    })
    observer.observe(element.current!)
    return () => observer.disconnect()
  }, [])
  return [element, width]
}
