import type { ClusterReport, MemberOverview, MemberReport } from '@kvorum/model'
import { bytesText, countText, msText, rateText, spanText } from '../data/format.js'
import { roleOf, STATE_WORDS, stateOf } from '../data/members.js'
import type { ViewProps } from './app.js'
import { SIGN_OF_STATE, SignIcon } from './signs.js'

export function Members({ watched: { report, trouble } }: ViewProps) {
  if (report === null) return null
  return (
    <div class="cards">
      {report.members.map(member => (
        <Card key={member.id} member={member} report={report} isConnected={trouble === null} />
      ))}
    </div>
  )
}

interface CardProps {
  readonly member: MemberOverview
  readonly report: ClusterReport
  readonly isConnected: boolean
}

function Card({ member, report, isConnected }: CardProps) {
  const state = stateOf(member, report, isConnected)
  const own = member.report
  return (
    <section class={`card ${state}`} aria-label={member.name || member.id}>
      <h2>
        <SignIcon sign={SIGN_OF_STATE[state]} /> {member.name || member.id}
      </h2>
      <p>
        {STATE_WORDS[state]}
        {own !== null && `, ${roleOf(member, report)}`}
        {member.id === report.answeredBy && ', serves this page'}
      </p>
      {own === null ? (
        <p>{member.silence === '' ? 'This member has not reported its status.' : sentence(member.silence)}</p>
      ) : (
        <>
          {own.problems.length > 0 && <p>{sentence(own.problems.join('; '))}</p>}
          <Facts own={own} />
        </>
      )}
      <dl>
        <Fact name="For clients" text={member.clientUrls.join(' ')} />
        <Fact name="For members" text={member.peerUrls.join(' ')} />
        {member.zone !== undefined && <Fact name="Zone" text={member.zone} />}
        <Fact name="Id" text={member.id} />
      </dl>
    </section>
  )
}

const sentence = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`

function Facts({ own }: { own: MemberReport }) {
  const used = own.diskTotalBytes - own.diskFreeBytes
  return (
    <dl>
      <Fact name="CPU" text={`${own.cpu.toFixed(2)} cores`} />
      <Fact name="Memory" text={bytesText(own.memoryBytes)} />
      <Fact name="Event loop" text={`${msText(own.eventLoopDelayMs)} late`} />
      <Fact name="Disk write" text={own.diskWriteMs === 0 ? 'none lately' : msText(own.diskWriteMs)} />
      <Share
        name="Disk"
        used={used}
        total={own.diskTotalBytes}
        text={`${bytesText(own.diskFreeBytes)} free`}
      />
      <Share
        name="Data"
        used={own.dataBytes}
        total={own.quotaBytes}
        text={`${bytesText(own.dataBytes)}${own.quotaBytes === 0 ? '' : ` of ${bytesText(own.quotaBytes)}`}`}
      />
      <Fact name="Reads" text={`${rateText(own.readsPerSecond)}/s`} />
      <Fact name="Writes" text={`${rateText(own.writesPerSecond)}/s`} />
      <Fact name="Time for a call" text={msText(own.callMs)} />
      <Fact
        name="Watches"
        text={`${countText(own.watchers)}${own.slowWatchers === 0 ? '' : `, ${countText(own.slowWatchers)} behind`}`}
      />
      <Fact name="Revision" text={countText(own.revision)} />
      <Fact name="Up for" text={spanText(own.uptimeSeconds)} />
      <Fact name="Version" text={own.version} />
    </dl>
  )
}

const Fact = ({ name, text }: { name: string; text: string }) => (
  <div>
    <dt>{name}</dt>
    <dd>{text}</dd>
  </div>
)

/** Of something that has an end. `total` 0: it has none. */
function Share({ name, used, total, text }: { name: string; used: number; total: number; text: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>
        {text}
        {total > 0 && (
          <meter
            aria-label={`${name} used`}
            min={0}
            max={total}
            low={total * 0.9}
            high={total * 0.99}
            optimum={0}
            value={used}
          />
        )}
      </dd>
    </div>
  )
}
