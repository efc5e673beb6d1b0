import { useState } from 'preact/hooks'
import { writtenKey } from '../data/bytes.js'
import { counted, spanText } from '../data/format.js'
import { leaseText, readLease, readLeases, revokeLease, type Lease } from '../data/gateway.js'
import { useLoaded } from './hooks.js'
import { useMayChange } from './mode.js'
import { Refused } from './refused.js'
import { hrefOf } from './route.js'
import { Sure } from './sure.js'

/** Each is a request of its own. */
const PAGE = 25
const KEYS_SHOWN = 5

export function Leases() {
  const ids = useLoaded(readLeases, [])
  const [page, setPage] = useState(0)
  if (ids.refusal !== null) return <Refused refusal={ids.refusal} again={ids.again} />
  if (ids.value === null) return <p>Reading…</p>
  const pages = Math.max(1, Math.ceil(ids.value.length / PAGE))
  const at = Math.min(page, pages - 1)
  return (
    <>
      <div class="controls">
        <span role="status">{counted(ids.value.length, 'lease')}</span>
        {pages > 1 && (
          <>
            <button type="button" disabled={at === 0} onClick={() => setPage(at - 1)}>
              Before
            </button>
            <span>
              Page {at + 1} of {pages}
            </span>
            <button type="button" disabled={at === pages - 1} onClick={() => setPage(at + 1)}>
              Next
            </button>
          </>
        )}
        <button type="button" onClick={ids.again}>
          Read again
        </button>
      </div>
      {ids.value.length > 0 && (
        <div class="scroll" tabIndex={0} role="region" aria-label="Leases">
          <table>
            <thead>
              <tr>
                <th>Lease</th>
                <th>Ends in</th>
                <th>Granted for</th>
                <th>Keys</th>
                <th />
              </tr>
            </thead>
            <tbody>
              {ids.value.slice(at * PAGE, (at + 1) * PAGE).map(id => (
                <LeaseRow key={String(id)} id={id} listing={ids.value} ended={ids.again} />
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  )
}

interface LeaseRowProps {
  readonly id: bigint
  /** The row is read again whenever this list is. */
  readonly listing: readonly bigint[] | null
  readonly ended: () => void
}

function LeaseRow({ id, listing, ended }: LeaseRowProps) {
  const { value, refusal } = useLoaded(signal => readLease(id, signal), [id, listing])
  const mayChange = useMayChange()
  return (
    <tr>
      <td>
        <code>{leaseText(id)}</code>
      </td>
      {value === null ? (
        <td colSpan={3}>{refusal?.message ?? ''}</td>
      ) : (
        <>
          <td>{value.left < 0 ? 'ended' : spanText(value.left)}</td>
          <td>{spanText(value.granted)}</td>
          <td>
            <LeaseKeys lease={value} />
          </td>
        </>
      )}
      <td>
        {mayChange && (
          <Sure
            label="Revoke"
            question={`Revoke the lease ${leaseText(id)}?`}
            consequence={`This deletes ${value === null ? 'its keys' : counted(value.keys.length, 'key')}.`}
            act={() => revokeLease(id)}
            done={ended}
          />
        )}
      </td>
    </tr>
  )
}

const LeaseKeys = ({ lease: { keys } }: { lease: Lease }) => (
  <>
    {keys
      .slice(0, KEYS_SHOWN)
      .map(writtenKey)
      .map(name => (
        <a key={name} href={hrefOf('keys', { prefix: name, key: name })}>
          <code>{name}</code>{' '}
        </a>
      ))}
    {keys.length === 0 && 'none'}
    {keys.length > KEYS_SHOWN && `and ${keys.length - KEYS_SHOWN} more`}
  </>
)
