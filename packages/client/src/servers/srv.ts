import { resolveSrv } from 'node:dns/promises'

export interface SrvRecord {
  readonly name: string
  readonly port: number
  readonly priority: number
  readonly weight: number
}

/**
 * Looks up the SRV records of a name. If there are none, it resolves with an empty array, or rejects with the code
 * ENOTFOUND or ENODATA as `node:dns` does.
 */
export type ResolveSrv = (name: string) => Promise<readonly SrvRecord[]>

/** A server as it was found. */
export interface Found {
  readonly endpoint: string
  /** Null: nothing was said of it. */
  readonly weight: number | null
  /** Absent: nobody has said. */
  readonly isLearner?: boolean
}

/**
 * The members that a domain names for etcd's clients. Those that speak TLS come first: the others count only where there are none,
 * and where no TLS was asked for. `name` picks records of several clusters apart.
 */
export async function lookUp(
  domain: string,
  name: string | undefined,
  isSecure: boolean,
  resolve: ResolveSrv = resolveSrv,
): Promise<readonly Found[]> {
  const suffix = name === undefined ? '' : `-${name}`
  const secure = await recordsOf(`_etcd-client-ssl${suffix}._tcp.${domain}`, resolve)
  if (secure.length > 0 || isSecure) return foundIn(secure, 'https')
  return foundIn(await recordsOf(`_etcd-client${suffix}._tcp.${domain}`, resolve), 'http')
}

/** A name server that does not answer has not said that there are none: without TLS nobody is to go on for that. */
async function recordsOf(name: string, resolve: ResolveSrv): Promise<readonly SrvRecord[]> {
  try {
    // The target "." means that the service is not offered (RFC 2782). Node reports it as an empty name.
    return (await resolve(name)).filter(record => record.name !== '' && record.name !== '.')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOTFOUND' || code === 'ENODATA') return []
    throw error
  }
}

/** Each costs a connection. */
export const SERVERS_MAX = 100

/** By RFC 2782, whoever has another priority than the first is only there for when those cannot be reached. */
function foundIn(records: readonly SrvRecord[], scheme: 'http' | 'https'): readonly Found[] {
  const first = Math.min(...records.map(({ priority }) => priority))
  const isWeighed = records.some(({ priority, weight }) => priority === first && weight > 0)
  return records.slice(0, SERVERS_MAX).map(({ name, port, priority, weight }) => ({
    endpoint: `${scheme}://${name.replace(/\.$/, '')}:${port}`,
    weight: priority === first ? (isWeighed ? weight : 1) : 0,
  }))
}
