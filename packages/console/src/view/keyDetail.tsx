import { useState } from 'preact/hooks'
import { readKey, textOf, utf8 } from '../data/bytes.js'
import { DISCARD, drafts } from '../data/drafts.js'
import { countText } from '../data/format.js'
import { deleteKey, leaseText, readVersion, writeKey, type Version } from '../data/gateway.js'
import { fieldsOf } from './fields.js'
import { useLoaded } from './hooks.js'
import { useMayChange } from './mode.js'
import { Refused } from './refused.js'
import { hrefOf } from './route.js'
import { Sure } from './sure.js'
import { Value } from './value.js'

interface KeyDetailProps {
  readonly prefix: string
  readonly name: string
  readonly deleted: () => void
}

const QUICKER = 'Somebody else has changed this key. Copy any text that you want to keep, then press Newest.'

/** A text field keeps only text as it is, and no carriage returns; other values are for programs. */
const isEditable = ({ value }: Version): boolean => textOf(value)?.includes('\r') === false

/** A key at one revision, with the way to those before. */
export function KeyDetail({ prefix, name, deleted }: KeyDetailProps) {
  const key = readKey(name)
  const mayChange = useMayChange()
  /** 0: the newest. */
  const [revision, setRevision] = useState(0)
  const [wantsEdit, setIsEdited] = useState(drafts.has(name))
  const { value, refusal, isLoading, again } = useLoaded(
    signal => readVersion(key, revision, signal),
    [name, revision],
  )
  const found = value?.found ?? null
  const draft = drafts.get(name)
  // The value may have been read again since the editor was opened.
  const isEdited = wantsEdit && found !== null && (draft !== undefined || isEditable(found))
  const goTo = (wanted: number): void => {
    if (drafts.has(name) && !confirm(DISCARD)) return
    drafts.delete(name)
    if (wanted === 0 && revision === 0) return again()
    setIsEdited(false)
    setRevision(wanted)
  }
  return (
    <section class="detail" aria-label={`Key ${name}`} aria-busy={isLoading}>
      <a class="back" href={hrefOf('keys', { prefix })}>
        All keys
      </a>
      <h2>
        <code>{name}</code>
      </h2>
      <History revision={revision} found={found} goTo={goTo} />
      {refusal?.kind === 'compacted' ? (
        <p>
          Revision {countText(revision)} has been compacted: this version and older ones are no longer
          available.
        </p>
      ) : (
        refusal !== null && <Refused refusal={refusal} again={again} />
      )}
      {value !== null && found === null && (
        <p>
          {revision === 0
            ? 'There is no such key now.'
            : `There was no such key at revision ${countText(revision)}.`}
        </p>
      )}
      {value !== null && found === null && draft !== undefined && (
        <>
          <p>Your unsaved text:</p>
          <Value value={utf8(draft.text)} />
        </>
      )}
      {found !== null && !isEdited && <About found={found} />}
      {found !== null && !isEdited && <Value value={found.value} />}
      {found !== null && !isLoading && mayChange && revision === 0 && (
        <Changes
          found={found}
          name={name}
          isEdited={isEdited}
          setIsEdited={setIsEdited}
          write={async text => {
            const begunAt = drafts.get(name)?.revision ?? found.revision
            if (!(await writeKey(key, utf8(text), begunAt))) throw new Error(QUICKER)
            again()
          }}
          remove={
            <Sure
              label="Delete"
              question={`Delete the key ${name}?`}
              consequence="Its history stays until it is compacted."
              act={async () => {
                if (!(await deleteKey(key, found.revision))) throw new Error(QUICKER)
              }}
              done={() => {
                location.hash = hrefOf('keys', { prefix })
                deleted()
              }}
            />
          }
        />
      )}
    </section>
  )
}

interface HistoryProps {
  readonly revision: number
  readonly found: Version | null
  readonly goTo: (revision: number) => void
}

function History({ revision, found, goTo }: HistoryProps) {
  return (
    <form
      class="controls"
      onSubmit={event => {
        event.preventDefault()
        const wanted = Number(fieldsOf(event.currentTarget)('revision'))
        if (wanted > 0) goTo(wanted)
      }}
    >
      <button
        type="button"
        disabled={found === null || found.revision < 2}
        onClick={() => found && goTo(found.revision - 1)}
      >
        Version before
      </button>
      <button type="button" onClick={() => goTo(0)}>
        Newest
      </button>
      <label>
        As of revision{' '}
        <input
          name="revision"
          key={found?.revision ?? revision}
          defaultValue={String(found?.revision ?? (revision || ''))}
          inputMode="numeric"
          pattern="[1-9][0-9]*"
          size={10}
        />
      </label>
      <button>Go</button>
    </form>
  )
}

const About = ({ found }: { found: Version }) => (
  <p>
    Version {countText(found.version)}, written at revision {countText(found.revision)}
    {found.version > 1 && `; created at revision ${countText(found.created)}`}
    {found.lease !== null && (
      <>
        {'; ends with lease '}
        <code>{leaseText(found.lease)}</code>
      </>
    )}
    .
  </p>
)

interface ChangesProps {
  readonly found: Version
  readonly name: string
  readonly isEdited: boolean
  readonly setIsEdited: (isEdited: boolean) => void
  readonly write: (text: string) => Promise<void>
  readonly remove: preact.ComponentChildren
}

function Changes({ found, name, isEdited, setIsEdited, write, remove }: ChangesProps) {
  const [problem, setProblem] = useState('')
  const [isBusy, setIsBusy] = useState(false)
  const close = (): void => {
    drafts.delete(name)
    setProblem('')
    setIsEdited(false)
  }
  const text = textOf(found.value)
  const keepDraft = (typed: string): void => {
    if (typed === text) drafts.delete(name)
    else drafts.set(name, { name, text: typed, revision: drafts.get(name)?.revision ?? found.revision })
  }
  if (!isEdited)
    return (
      <p class="buttons">
        {isEditable(found) && (
          <button type="button" onClick={() => setIsEdited(true)}>
            Change
          </button>
        )}
        {remove}
      </p>
    )
  return (
    <form
      onSubmit={event => {
        event.preventDefault()
        setIsBusy(true)
        void write(fieldsOf(event.currentTarget)('value'))
          .then(close, (error: Error) => setProblem(error.message))
          .finally(() => setIsBusy(false))
      }}
    >
      <label>
        Value
        <textarea
          name="value"
          rows={12}
          readOnly={isBusy}
          spellcheck={false}
          defaultValue={drafts.get(name)?.text ?? text ?? ''}
          onInput={event => keepDraft(event.currentTarget.value)}
        />
      </label>
      {problem !== '' && (
        <p role="alert" class="problem">
          {problem}
        </p>
      )}
      <p class="buttons">
        <button type="button" onClick={close}>
          Cancel
        </button>
        <button disabled={isBusy}>Save</button>
      </p>
    </form>
  )
}
