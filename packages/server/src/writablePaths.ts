import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { dirname, resolve, sep } from 'node:path'
import type { ServerConfig } from './config/config.js'
import { accepted, rejected, type Parsed } from './config/flag.js'

/** The server may run as another user than the check, or with other mounts. */
const MAY_DIFFER: ReadonlySet<string> = new Set(['EACCES', 'EPERM', 'EROFS'])

/** The code of the error that a server would get; null: none. */
type Obstacle = string | null

/** Whether a server could write to the paths that its settings name. Creates nothing. The value is the warnings. */
export function checkWritablePaths(config: ServerConfig): Parsed<readonly string[]> {
  const warnings: string[] = []
  for (const [flag, path, code] of obstaclesOf(config)) {
    if (code === null) continue
    if (!MAY_DIFFER.has(code)) return rejected(`${flag}: ${path} cannot be written (${code}).`)
    warnings.push(`${flag}: this user cannot write to ${path} (${code}); make sure that the server can.`)
  }
  return accepted(warnings)
}

function* obstaclesOf(config: ServerConfig): Generator<readonly [flag: string, path: string, Obstacle]> {
  const { dataDir, walDir, auditLog } = config
  const logs = config.logOutputs.flatMap(output => (typeof output === 'object' ? output.path : []))
  yield ['--data-dir', dataDir, folderObstacle(dataDir)]
  if (walDir !== '') yield ['--wal-dir', walDir, folderObstacle(walDir)]
  for (const log of logs) yield ['--log-outputs', log, fileObstacle(log)]
  if (auditLog === '') return
  // Unlike the log, the audit log does not create its folder.
  const folder = dirname(auditLog)
  const hasFolder = existsSync(folder) || [dataDir, ...logs.map(dirname)].some(made => isIn(made, folder))
  yield ['--audit-log', auditLog, fileObstacle(auditLog) ?? (hasFolder ? null : 'ENOENT')]
}

const isIn = (path: string, folder: string): boolean =>
  (resolve(path) + sep).startsWith(resolve(folder) + sep)

/** A missing folder is created, with its parents. */
function folderObstacle(path: string): Obstacle {
  const parent = dirname(path)
  if (!existsSync(path)) return parent === path ? 'ENOENT' : folderObstacle(parent)
  return statSync(path).isDirectory() ? accessObstacle(path, constants.W_OK | constants.X_OK) : 'ENOTDIR'
}

function fileObstacle(path: string): Obstacle {
  if (!existsSync(path)) return folderObstacle(dirname(path))
  return statSync(path).isDirectory() ? 'EISDIR' : accessObstacle(path, constants.W_OK)
}

function accessObstacle(path: string, mode: number): Obstacle {
  try {
    accessSync(path, mode)
    return null
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? 'unknown error'
  }
}
