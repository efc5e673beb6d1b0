import { accepted, list, rejected, type Flag, type Parsed } from './flag.js'
import type { FlagValues } from './flags.js'

/** More would hold each other up. */
const WEBHOOKS_MAX = 16

export const WEBHOOK_FLAGS = {
  'webhook-urls': list(
    '',
    'urls',
    'URLs that receive the findings of `kvorum doctor` in a POST. Set it on all members; the leader sends.',
  ),
} as const satisfies Readonly<Record<string, Flag<unknown>>>

/** Their paths may be secrets, so a refusal does not repeat them. */
export function parseWebhooks(values: FlagValues): Parsed<readonly URL[]> {
  const given = values['webhook-urls']
  if (given.length > WEBHOOKS_MAX)
    return rejected(`--webhook-urls takes ${WEBHOOKS_MAX} URLs at most, not ${given.length}.`)
  const urls = given.map(text => (URL.canParse(text) ? new URL(text) : null))
  const wrong = urls.findIndex(url => url === null || !/^https?:$/.test(url.protocol) || url.hostname === '')
  return wrong < 0
    ? accepted(urls.filter(url => url !== null))
    : rejected(
        `--webhook-urls must be URLs such as https://example.org/alerts; entry ${wrong + 1} is not valid.`,
      )
}
