import type { ClusterReport, MemberOverview } from '@kvorum/model'
import { linkBetween, pairsOf, roleOf, STATE_WORDS, stateOf } from '../data/members.js'
import { useWidth } from './hooks.js'
import { BOX_HEIGHT, drawingOf, type Place } from './places.js'
import { hrefOf } from './route.js'
import { SIGN_OF_STATE, SignIcon } from './signs.js'

/** The members and how they reach each other. */
export function ClusterDrawing({ report, isConnected }: { report: ClusterReport; isConnected: boolean }) {
  const [element, available] = useWidth(480)
  const { members } = report
  const { width, height, boxWidth, places } = drawingOf(members.length, available)
  const placeOf = (member: MemberOverview): Place => places[members.indexOf(member)]!
  return (
    <div ref={element} class="drawing">
      <svg
        viewBox={`0 0 ${width} ${height}`}
        style={{ maxWidth: `${width}px` }}
        role="group"
        aria-label="Members and their connections"
      >
        {pairsOf(members).map(([a, b]) => (
          <Link
            key={`${a.id} ${b.id}`}
            from={placeOf(a)}
            to={placeOf(b)}
            state={isConnected ? linkBetween(a, b) : 'unknown'}
          />
        ))}
        {members.map(member => (
          <MemberBox
            key={member.id}
            member={member}
            report={report}
            isConnected={isConnected}
            place={placeOf(member)}
            width={boxWidth}
          />
        ))}
      </svg>
    </div>
  )
}

function Link({ from, to, state }: { from: Place; to: Place; state: string }) {
  const [x, y] = [(from.x + to.x) / 2, (from.y + to.y) / 2]
  return (
    <g class={`link ${state}`}>
      <line x1={from.x} y1={from.y} x2={to.x} y2={to.y} />
      {state === 'broken' && <path d={`M${x - 5} ${y - 5}l10 10m0-10l-10 10`} />}
    </g>
  )
}

interface BoxProps {
  readonly member: MemberOverview
  readonly report: ClusterReport
  readonly isConnected: boolean
  readonly place: Place
  readonly width: number
}

function MemberBox({ member, report, isConnected, place, width }: BoxProps) {
  const state = stateOf(member, report, isConnected)
  const role = state === 'silent' || state === 'unknown' ? '' : roleOf(member, report)
  const name = member.name || member.id
  const [left, top] = [place.x - width / 2, place.y - BOX_HEIGHT / 2]
  const leads = role.startsWith('lead') && !role.startsWith('leads 0')
  return (
    <a
      href={hrefOf('members')}
      class={`member ${state}${leads ? ' leads' : ''}`}
      data-member={name}
      data-state={state}
      aria-label={[name, STATE_WORDS[state], role].filter(Boolean).join(', ')}
    >
      <rect x={left} y={top} width={width} height={BOX_HEIGHT} rx="6" />
      <SignIcon sign={SIGN_OF_STATE[state]} x={left + 9} y={top + 11} />
      <text x={left + 31} y={top + 24} class="name">
        {shortened(name, Math.floor((width - 36) / 8))}
      </text>
      <text x={left + 10} y={top + 46}>
        {role === '' || state !== 'serving' ? STATE_WORDS[state] : role}
      </text>
    </a>
  )
}

const shortened = (text: string, most: number): string =>
  text.length > most ? `${text.slice(0, most - 1)}…` : text
