import type { ClusterEvent, ClusterReport } from '@kvorum/model'
import { nameOf } from '../data/members.js'
import type { Happening } from '../data/timeline.js'
import { SignIcon } from './signs.js'

const clock = new Intl.DateTimeFormat('en', { timeStyle: 'medium', hourCycle: 'h23' })
const day = new Intl.DateTimeFormat('en', { dateStyle: 'medium' })

interface EventListProps {
  readonly report: ClusterReport
  readonly happenings: readonly Happening[]
  /** Only the facts that are a word or a number, and few of them. */
  readonly isBrief?: boolean
}

/** Newest first. */
export function EventList({ report, happenings, isBrief = false }: EventListProps) {
  if (happenings.length === 0) return <p>No events yet.</p>
  const today = day.format(new Date())
  return (
    <ol class="events">
      {happenings.map(({ event: { member, number, time, level, kind, text, facts }, members }) => {
        const at = new Date(time)
        const date = day.format(at)
        return (
          <li key={`${member} ${number}`} class={level}>
            <time dateTime={time} title={time}>
              {date === today ? '' : `${date}, `}
              {clock.format(at)}
            </time>
            <span class="who">{whoOf(members, report)}</span>
            <span class="kind">{kind}</span>
            <span class="what">
              {level !== 'info' && <SignIcon sign={level} />} {text.charAt(0).toUpperCase() + text.slice(1)}
              <Facts facts={facts} report={report} isBrief={isBrief} />
            </span>
          </li>
        )
      })}
    </ol>
  )
}

const whoOf = (members: readonly string[], report: ClusterReport): string =>
  members.length > 1 && members.length === report.members.length ? 'all' : members.join(', ')

const BRIEF_MAX = 3

function Facts({ facts, report, isBrief }: Pick<ClusterEvent, 'facts'> & Omit<EventListProps, 'happenings'>) {
  const all = Object.entries(facts)
  const shown = isBrief ? all.filter(([, value]) => typeof value !== 'object').slice(0, BRIEF_MAX) : all
  return (
    <>
      {shown.map(([name, value]) => (
        <small key={name}>
          {name === 'group' && value !== 0 ? 'shard' : name} {/* Ids of members are told by their names. */}
          {typeof value === 'string' ? nameOf(report, value) : JSON.stringify(value)}
        </small>
      ))}
    </>
  )
}
