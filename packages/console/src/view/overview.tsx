import type { ClusterReport } from '@kvorum/model'
import { bytesText, countText, msText, rateText } from '../data/format.js'
import { noticesOf } from '../data/notices.js'
import { spanOf, type Sample } from '../data/samples.js'
import { happenings } from '../data/timeline.js'
import type { ViewProps } from './app.js'
import { Chart, type Series } from './chart.js'
import { ClusterDrawing } from './drawing.js'
import { EventList } from './eventList.js'
import { Notices } from './notices.js'
import { hrefOf } from './route.js'

const EVENTS_SHOWN = 8

export function Overview({ watched }: ViewProps) {
  const { report, trouble, samples, events, heardAt } = watched
  if (report === null) return null
  const isConnected = trouble === null
  const latest = happenings(events)
  const line = (name: string, value: (sample: Sample) => number): Series => ({
    name,
    points: samples.map(sample => ({ at: sample.at, value: value(sample) })),
  })
  return (
    <>
      {isConnected && <Notices notices={noticesOf(report)} />}
      <div class="halves">
        <section aria-label="Cluster">
          <ClusterDrawing report={report} isConnected={isConnected} />
          <Figures report={report} />
        </section>
        <section aria-label="Load">
          <Chart
            title="Calls per second"
            now={heardAt}
            spanMs={spanOf(samples, heardAt)}
            text={rateText}
            series={[line('reads', ({ reads }) => reads), line('writes', ({ writes }) => writes)]}
          />
          <Chart
            title="Time for a call"
            now={heardAt}
            spanMs={spanOf(samples, heardAt)}
            text={msText}
            series={[line('99 of 100 took at most', ({ callMs }) => callMs)]}
          />
        </section>
      </div>
      <section aria-labelledby="latest">
        <h2 id="latest">Latest events</h2>
        <EventList report={report} happenings={latest.slice(0, EVENTS_SHOWN)} isBrief />
        {latest.length > EVENTS_SHOWN && <a href={hrefOf('events')}>All events</a>}
      </section>
    </>
  )
}

function Figures({ report: { members, shards } }: { report: ClusterReport }) {
  const reports = members.flatMap(({ report }) => report ?? [])
  const most = (of: (report: (typeof reports)[number]) => number): number => Math.max(0, ...reports.map(of))
  const shardBytes = shards.reduce((sum, { dataBytes }) => sum + dataBytes, 0)
  const watches = reports.reduce((sum, { watchers }) => sum + watchers, 0)
  const figures: readonly (readonly [string, string, string])[] = [
    ['Revision', countText(most(({ revision }) => revision)), 'keys'],
    [
      'Data',
      bytesText(
        Math.max(
          shardBytes,
          most(({ dataBytes }) => dataBytes),
        ),
      ),
      'members',
    ],
    ['Shards', countText(shards.length), 'shards'],
    ['Watches', countText(watches), 'members'],
    ['Leases', countText(most(({ leases }) => leases)), 'leases'],
  ]
  return (
    <dl class="figures">
      {figures.map(([name, text, view]) => (
        <div key={name}>
          <dt>
            <a href={hrefOf(view)}>{name}</a>
          </dt>
          <dd>{text}</dd>
        </div>
      ))}
    </dl>
  )
}
