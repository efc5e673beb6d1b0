import { useState } from 'preact/hooks'
import type { EventKind } from '@kvorum/model'
import { counted, listText } from '../data/format.js'
import { happenings } from '../data/timeline.js'
import type { ViewProps } from './app.js'
import { EventList } from './eventList.js'

const KINDS: readonly (readonly [EventKind, string])[] = [
  ['election', 'Elections'],
  ['member', 'Members'],
  ['shard', 'Shards'],
  ['disk', 'Disks'],
  ['network', 'Network'],
  ['data', 'Data'],
  ['repair', 'Repairs'],
  ['process', 'Processes'],
  ['other', 'Other'],
]

const PAGE = 100

export function Events({ watched: { events, silent, report } }: ViewProps) {
  const [kind, setKind] = useState('')
  const [member, setMember] = useState('')
  const [most, setMost] = useState(PAGE)
  if (report === null) return null
  const matching = happenings(
    events.filter(
      event => (kind === '' || event.kind === kind) && (member === '' || event.member === member),
    ),
  )
  return (
    <>
      <div class="controls">
        <label>
          Kind{' '}
          <select value={kind} onChange={event => setKind(event.currentTarget.value)}>
            <option value="">All</option>
            {KINDS.map(([value, name]) => (
              <option key={value} value={value}>
                {name}
              </option>
            ))}
          </select>
        </label>
        <label>
          Member{' '}
          <select value={member} onChange={event => setMember(event.currentTarget.value)}>
            <option value="">All</option>
            {report.members.map(({ id, name }) => (
              <option key={id} value={id}>
                {name || id}
              </option>
            ))}
          </select>
        </label>
        <span role="status">{counted(matching.length, 'event')}</span>
      </div>
      {silent.length > 0 && <p>The newest events of {listText(silent)} are missing: no answer.</p>}
      <EventList report={report} happenings={matching.slice(0, most)} />
      {matching.length > most && (
        <button type="button" onClick={() => setMost(most + PAGE)}>
          Show older ones
        </button>
      )}
    </>
  )
}
