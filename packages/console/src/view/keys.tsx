import { useState } from 'preact/hooks'
import { readKey, writtenKey } from '../data/bytes.js'
import { readKeys } from '../data/gateway.js'
import { Refusal } from '../data/refusal.js'
import type { ViewProps } from './app.js'
import { fieldsOf } from './fields.js'
import { useLoaded } from './hooks.js'
import { KeyDetail } from './keyDetail.js'
import { useMayChange } from './mode.js'
import { NewKey } from './newKey.js'
import { Refused } from './refused.js'
import { hrefOf } from './route.js'

/** The keys below a prefix, a page at a time, and the one that is chosen. */
export function Keys({ route: { query } }: ViewProps) {
  const prefix = query.get('prefix') ?? ''
  const chosen = query.get('key')
  const mayChange = useMayChange()
  const [changes, setChanges] = useState(0)
  return (
    <>
      <form
        class="controls"
        onSubmit={event => {
          event.preventDefault()
          location.hash = hrefOf('keys', { prefix: fieldsOf(event.currentTarget)('prefix') })
        }}
      >
        <label>
          Keys that begin with{' '}
          <input name="prefix" key={prefix} defaultValue={prefix} spellcheck={false} autocapitalize="none" />
        </label>
        <button>Show</button>
        {mayChange && <a href={hrefOf('keys', { prefix, new: '1' })}>New key</a>}
      </form>
      <div class="halves">
        <KeyList key={`${prefix} ${changes}`} prefix={prefix} chosen={chosen} />
        {query.has('new') && mayChange ? (
          <NewKey prefix={prefix} written={() => setChanges(changes + 1)} />
        ) : (
          chosen !== null && (
            <KeyDetail key={chosen} prefix={prefix} name={chosen} deleted={() => setChanges(changes + 1)} />
          )
        )}
      </div>
    </>
  )
}

const NARROWER = 'Enter a prefix under which you may read all keys.'

const UNREACHABLE = /^\.\.?$/

function KeyList({ prefix, chosen }: { prefix: string; chosen: string | null }) {
  const [cursor, setCursor] = useState<string | null>(null)
  const { value, refusal, isLoading, again } = useLoaded(
    signal => readKeys(readKey(prefix), cursor, signal),
    [prefix, cursor],
  )
  if (UNREACHABLE.test(prefix)) return <p>Browsers cannot request this prefix. Type one more character.</p>
  // A cursor stays at the revision of the first page, so only that page can bring anything newer.
  if (refusal?.kind === 'compacted' && cursor !== null)
    return <Refused refusal={refusal} again={() => setCursor(null)} />
  if (refusal?.kind === 'denied')
    return <Refused refusal={new Refusal('denied', `${refusal.message} ${NARROWER}`)} again={again} />
  if (refusal !== null) return <Refused refusal={refusal} again={again} />
  if (value === null) return <p>{isLoading ? 'Reading…' : ''}</p>
  return (
    <section aria-label="Keys" aria-busy={isLoading}>
      {value.keys.length === 0 ? (
        <p>There are no keys{prefix === '' ? '' : ' with this prefix'}.</p>
      ) : (
        <ul class="keys">
          {value.keys.map(writtenKey).map(name => (
            <li key={name}>
              <a
                href={hrefOf('keys', { prefix, key: name })}
                aria-current={name === chosen ? 'true' : undefined}
              >
                <code>{name}</code>
              </a>
            </li>
          ))}
        </ul>
      )}
      <p class="buttons">
        {cursor !== null && (
          <button type="button" onClick={() => setCursor(null)}>
            First keys
          </button>
        )}
        {value.cursor !== null && (
          <button type="button" onClick={() => setCursor(value.cursor)}>
            Next keys
          </button>
        )}
        {cursor === null && (
          <button type="button" onClick={again}>
            Read again
          </button>
        )}
      </p>
    </section>
  )
}
