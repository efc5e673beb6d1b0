import type { Discovery } from '../founding/discovery.js'
import type { DiscoveryService } from '../founding/registry.js'
import { accepted, rejected, type Parsed } from './flag.js'
import type { FlagValues } from './flags.js'

/** A warning if half of the settings for DNS discovery is missing. A new member would then found a cluster of its own. */
export const idleDiscovery = (values: FlagValues): readonly string[] =>
  values['discovery-srv-name'] !== '' && values['discovery-srv'] === ''
    ? ['--discovery-srv-name has no effect without --discovery-srv, which names the domain.']
    : []

/** Null: the flags name the members themselves. */
export function validateDiscovery(values: FlagValues): Parsed<Discovery | null> {
  const { 'discovery-srv': domain, 'discovery-token': token, 'discovery-endpoints': endpoints } = values
  const given = [
    ['--initial-cluster', values['initial-cluster'].length > 0],
    ['--discovery-srv', domain !== ''],
    ['--discovery-token', token !== '' || endpoints.length > 0],
  ].flatMap(([flag, isGiven]) => (isGiven === true ? [flag] : []))
  if (given.length > 1)
    return rejected(`${given.join(' and ')} both define the members of a new cluster: use only one.`)
  if (domain !== '') return accepted({ kind: 'dns', domain, suffix: values['discovery-srv-name'] })
  if (given.length === 0 || given[0] === '--initial-cluster') return accepted(null)
  if (token === '')
    return rejected('--discovery-endpoints needs --discovery-token: a token that no other cluster has used.')
  if (endpoints.length === 0)
    return rejected('--discovery-token needs --discovery-endpoints: the cluster where the members register.')
  if ((values['discovery-cert'] === '') !== (values['discovery-key'] === ''))
    return rejected('--discovery-cert and --discovery-key must be used together.')
  const auth = authOf(values)
  if (!auth.ok) return auth
  return accepted({
    kind: 'service',
    token,
    endpoints,
    dialTimeoutMs: values['discovery-dial-timeout'],
    requestTimeoutMs: values['discovery-request-timeout'],
    keepAliveMs: values['discovery-keepalive-time'],
    keepAliveTimeoutMs: values['discovery-keepalive-timeout'],
    tls: tlsOf(values),
    auth: auth.value,
  })
}

function tlsOf(values: FlagValues): DiscoveryService['tls'] {
  const files = {
    caFile: values['discovery-cacert'],
    certFile: values['discovery-cert'],
    keyFile: values['discovery-key'],
  }
  const insecureSkipVerify = values['discovery-insecure-skip-tls-verify']
  const isWanted =
    !values['discovery-insecure-transport'] || insecureSkipVerify || Object.values(files).some(Boolean)
  return isWanted ? { ...files, serverName: '', insecureSkipVerify } : null
}

function authOf(values: FlagValues): Parsed<DiscoveryService['auth']> {
  const { 'discovery-user': user, 'discovery-password': password } = values
  if (user === '')
    return password === '' ? accepted(null) : rejected('--discovery-password needs --discovery-user.')
  if (password !== '') return accepted({ username: user, password })
  const colon = user.indexOf(':')
  return colon < 0
    ? rejected('--discovery-user needs --discovery-password.')
    : accepted({ username: user.slice(0, colon), password: user.slice(colon + 1) })
}
