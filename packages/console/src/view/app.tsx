import type { JSX } from 'preact'
import { useEffect } from 'preact/hooks'
import { noticesOf, verdictOf } from '../data/notices.js'
import { nameOf, otherConsoles } from '../data/members.js'
import { isOutdated } from '../data/settings.js'
import { watched, type Watched } from '../data/watched.js'
import { Events } from './events.js'
import { useStore } from './hooks.js'
import { Keys } from './keys.js'
import { Leases } from './leases.js'
import { LogIn, LogOut, UNKNOWN_USER } from './logIn.js'
import { Members } from './members.js'
import { Overview } from './overview.js'
import { hrefOf, useRoute, type Route } from './route.js'
import { Shards } from './shards.js'
import { SignIcon } from './signs.js'
import { ThemeSwitch } from './theme.js'
import { Users } from './users.js'

export interface ViewProps {
  readonly watched: Watched
  readonly route: Route
}

/** Those that show nothing but what the members tell of themselves. */
const OF_CLUSTER = ['Overview', 'Members', 'Shards', 'Events']

const VIEWS: Readonly<Record<string, readonly [string, (props: ViewProps) => JSX.Element | null]>> = {
  '': ['Overview', Overview],
  members: ['Members', Members],
  shards: ['Shards', Shards],
  events: ['Events', Events],
  keys: ['Keys', Keys],
  leases: ['Leases', Leases],
  users: ['Users', Users],
}

export function App() {
  const now = useStore(watched)
  const route = useRoute()
  const [title, View] = VIEWS[route.view] ?? VIEWS['']!
  useEffect(() => {
    document.title = title === 'Overview' ? 'kvorum' : `${title} – kvorum`
  }, [title])
  return (
    <>
      <a class="skip" href="#content" onClick={skip}>
        Skip to content
      </a>
      <header>
        <a class="brand" href={hrefOf('')}>
          kvorum
        </a>
        <State now={now} />
        <span class="tools">
          <LogOut />
          <ThemeSwitch />
        </span>
      </header>
      <nav aria-label="Views">
        {Object.entries(VIEWS).map(([view, [name]]) => (
          <a key={view} href={hrefOf(view)} aria-current={name === title ? 'page' : undefined}>
            {name}
          </a>
        ))}
      </nav>
      <main id="content" tabIndex={-1}>
        <h1>{title}</h1>
        {now.trouble?.kind === 'logIn' ? (
          <LogIn reason={UNKNOWN_USER} />
        ) : now.trouble?.kind === 'denied' && OF_CLUSTER.includes(title) ? (
          <p>
            Your user may not see the cluster: that requires the role root. The keys it can read are under{' '}
            <a href={hrefOf('keys')}>Keys</a>.
          </p>
        ) : (
          <>
            <Trouble now={now} />
            <View watched={now} route={route} />
          </>
        )}
      </main>
    </>
  )
}

/** The hash names a view, so the link must not change it. */
function skip(event: Event): void {
  event.preventDefault()
  document.getElementById('content')?.focus()
}

/** One sentence that is there on every view, and read out when it changes. */
function State({ now: { report, trouble } }: { now: Watched }) {
  if (report === null) return <span class="state">{trouble === null ? 'Asking the cluster…' : ''}</span>
  const { level, text } = verdictOf(report, noticesOf(report))
  return (
    <span class="state" role="status">
      {trouble === null ? (
        <>
          <SignIcon sign={level} /> {text}
        </>
      ) : (
        <>
          <SignIcon sign="unknown" /> Not known
        </>
      )}
    </span>
  )
}

function Trouble({ now: { report, trouble } }: { now: Watched }) {
  const outdated = useStore(isOutdated)
  return (
    <>
      {trouble !== null && trouble.kind !== 'denied' && (
        <div class="gone" role="alert">
          <SignIcon sign="error" />
          <div>
            <strong>
              {trouble.kind === 'gone'
                ? `${report === null ? 'The member' : nameOf(report, report.answeredBy)} at ${location.host}, which serves this page, does not answer.`
                : trouble.message}
            </strong>{' '}
            Trying again every second. {report !== null && <Others report={report} />}
          </div>
        </div>
      )}
      {outdated && (
        <p class="gone info">
          <SignIcon sign="info" />
          <span>The server has a newer version of this page.</span>
          <button type="button" onClick={() => location.reload()}>
            Load it
          </button>
        </p>
      )}
    </>
  )
}

function Others({ report }: { report: NonNullable<Watched['report']> }) {
  const others = otherConsoles(report)
  if (others.length === 0) return null
  return (
    <>
      The console of another member:{' '}
      {others.map(({ name, url }, at) => (
        <span key={url}>
          {at > 0 && ', '}
          <a href={url}>{name}</a>
        </span>
      ))}
      .
    </>
  )
}
