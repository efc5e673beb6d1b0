import { listText } from '../data/format.js'
import { disarm } from '../data/gateway.js'
import type { Notice } from '../data/notices.js'
import { useMayChange } from './mode.js'
import { SignIcon } from './signs.js'
import { Sure } from './sure.js'

const SHOWN_MAX = 20

export function Notices({ notices }: { notices: readonly Notice[] }) {
  const mayChange = useMayChange()
  if (notices.length === 0) return null
  return (
    <ul class="notices" aria-label="What needs attention">
      {notices.slice(0, SHOWN_MAX).map(({ level, member, text, next, alarms }) => (
        <li key={`${member} ${text}`} class={level}>
          <SignIcon sign={level} />
          <div>
            {member !== '' && <strong>{member}: </strong>}
            {text}
            <p>{next}</p>
          </div>
          {alarms.length > 0 && mayChange && <SwitchOff alarms={alarms} />}
        </li>
      ))}
      {notices.length > SHOWN_MAX && <li>And {notices.length - SHOWN_MAX} more.</li>}
    </ul>
  )
}

const SwitchOff = ({ alarms }: Pick<Notice, 'alarms'>) => (
  <Sure
    label="Switch alarm off"
    question={`Switch the alarm ${listText([...new Set(alarms.map(({ alarm }) => alarm))])} off?`}
    consequence="It comes back if its cause is still there."
    act={() => Promise.all(alarms.map(({ member, alarm }) => disarm(member, alarm)))}
  />
)
