import type { ServerConfig } from '../config/config.js'
import type { Logger } from '../logging.js'
import { StartError } from '../wiring.js'
import { AuditLog } from './auditLog.js'
import { readKeys } from './jwtKeys.js'
import { JwtTokens } from './jwtTokens.js'
import { SimpleTokens } from './simpleTokens.js'
import type { Tokens } from './tokens.js'

/** What the flags say about tokens and the audit log. Rejects with a StartError. */
export async function openUsers(config: ServerConfig, logger: Logger) {
  return { tokens: await tokensOf(config, logger), audit: await openAudit(config.auditLog, logger) }
}

async function tokensOf({ tokens }: ServerConfig, logger: Logger): Promise<Tokens> {
  for (const option of tokens.unknown)
    logger.warn({ option }, '--auth-token has an unknown option, which is ignored')
  if (tokens.kind === 'simple') return new SimpleTokens(tokens.ttlMs)
  const keys = await readKeys(tokens.jwt)
  if (!keys.ok) throw new StartError(keys.reason)
  if (keys.value.hasOtherPublicKey)
    logger.warn({}, '--auth-token: pub-key does not belong to priv-key, and has no effect')
  if (tokens.jwt.ttlMs <= 0)
    logger.warn({}, '--auth-token: with this ttl tokens expire immediately, so nobody can log in')
  return new JwtTokens(tokens.jwt, keys.value)
}

async function openAudit(path: string, logger: Logger): Promise<AuditLog | null> {
  if (path === '') return null
  try {
    return await AuditLog.open(path, logger)
  } catch (error) {
    throw new StartError(`--audit-log: ${path} cannot be opened (${(error as NodeJS.ErrnoException).code}).`)
  }
}
