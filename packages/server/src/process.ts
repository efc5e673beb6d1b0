import { readFileSync } from 'node:fs'
import { isError } from '@kvorum/model'
import type { ServerConfig } from './config/config.js'
import { loadConfig } from './config/load.js'
import { Ending, FAILED } from './ending.js'
import { createLogger, type Logger, type ProcessLogger } from './logging.js'
import { startServer, type ServerParts } from './server.js'
import { ServiceManager } from './serviceManager.js'
import { StartError, type CreateNode } from './wiring.js'

/** Exit status of a server that was asked for something it does not know. */
const USAGE = 2
const THREADS_MIN = 8

export interface ProcessParts extends Pick<ServerParts, 'openRegistry'> {
  readonly createNode: CreateNode
  /** Without the program's name and the command. */
  readonly argv: readonly string[]
}

/** The process of one server, from its arguments to its exit status. Resolves once it runs, or exits. */
export async function runServerProcess({ argv, ...parts }: ProcessParts): Promise<void> {
  const outcome = loadConfig({
    argv,
    environment: process.env,
    readFile: path => readFileSync(path),
  })
  if (outcome.kind === 'print') {
    process.stdout.write(outcome.text)
    return
  }
  if (outcome.kind === 'refuse') {
    process.stderr.write(`kvorum: ${outcome.reason}\n`)
    process.exitCode = USAGE
    return
  }
  const { config, warnings } = outcome
  const logger = openLog(config)
  if (logger === null) return
  const ending = new Ending(logger)
  const { fatal } = ending
  process.on('unhandledRejection', reason => fatal(`a promise failed unheard: ${describe(reason)}`))
  process.on('uncaughtException', error => fatal(`an error was not caught: ${describe(error)}`))
  for (const warning of warnings) logger.warn({}, warning)
  adviseThreads(logger)
  const serviceManager = new ServiceManager(process.env, logger)
  const start = async (): Promise<void> => {
    const again = (reason: string): void => ending.startAgain(reason, start)
    try {
      const server = await startServer(config, { ...parts, logger, fatal, again })
      serviceManager.follow(server.node)
      ending.serves(server)
    } catch (error) {
      if (!(error instanceof StartError)) return fatal(`the server could not start: ${describe(error)}`)
      const sentence = `kvorum: ${error.message}\n`
      logger.say(sentence)
      if (config.logOutputs.every(output => typeof output === 'object')) process.stderr.write(sentence)
      ending.exit(error.isUsage ? USAGE : FAILED)
    }
  }
  await start()
}

/** Null: it cannot be written where it should be, and the process ends with the reason. */
function openLog({
  logLevel: level,
  logFormat: format,
  logOutputs: outputs,
}: ServerConfig): ProcessLogger | null {
  try {
    return createLogger({ level, format, outputs })
  } catch (error) {
    const { path, code } = error as NodeJS.ErrnoException
    if (path === undefined) throw error
    process.stderr.write(`kvorum: The log cannot be written to ${path} (${code}); see --log-outputs.\n`)
    process.exitCode = FAILED
    return null
  }
}

const describe = (error: unknown): string => (isError(error) ? (error.stack ?? error.message) : String(error))

/** The thread pool is shared by fsync, the state store and name lookups, and is sized before Node starts. */
function adviseThreads(logger: Logger): void {
  const threads = Number(process.env['UV_THREADPOOL_SIZE'] ?? '4')
  if (threads < THREADS_MIN)
    logger.warn(
      { threads },
      `UV_THREADPOOL_SIZE is below ${THREADS_MIN}: writes to the log may wait for reads of the state store`,
    )
}
