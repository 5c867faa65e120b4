// The files and folders that a host's flags and variables name.
import { existsSync, statSync } from 'node:fs'
import { dirname, isAbsolute, resolve } from 'node:path'
import { parsePostgresUrl } from '../../../durable/store/postgres/url.ts'
import { MESH_OPTIONS } from '../../../startup/root/mesh-options.ts'
import type { MembershipOptions } from '../../declare/membership.ts'
import { HOME_FOLDER, HOST_VARIABLES } from '../../install/places.ts'
import { type Access, type Sandbox, TEMPORARY_FOLDERS } from './sandbox.ts'

/** The variables that name a file for greenroom or Node. Those of applications are unknown here. */
const FILE_VARIABLES = [
  'GREENROOM_SECRET_FILE',
  'NODE_EXTRA_CA_CERTS',
  'PGPASSFILE',
  'PGSSLROOTCERT',
  'PGSSLCERT',
  'PGSSLKEY',
]
/** Those that name a folder to write to. The service's own temporary folders will do for them. */
const FOLDER_VARIABLES = [...Object.keys(HOST_VARIABLES), 'TMPDIR']
const FILE_PARAMETERS = new Set(['sslrootcert', 'sslcert', 'sslkey', 'passfile', 'host'])

type UsedPath = readonly [setting: string, path: string | undefined, access: Access]
type Variables = Readonly<Record<string, string>>

/** @param store the checked URL, of the flag or else of the variable */
export function pathFaults(
  options: MembershipOptions['up'],
  store: string | undefined,
  variables: Variables,
  sandbox: Sandbox,
): string[] {
  const { allowSpawn } = options
  const folders = FOLDER_VARIABLES.filter((name) => !TEMPORARY_FOLDERS.includes(variables[name] ?? ''))
  const used: UsedPath[] = [
    ['--allow-spawn', typeof allowSpawn === 'string' ? allowSpawn : undefined, 'read'],
    ...socketFolders(options),
    ...FILE_VARIABLES.map((name): UsedPath => [name, variables[name], 'read']),
    ...folders.map((name): UsedPath => [name, variables[name], 'write']),
    ...pathsOfStore(options.store === undefined ? 'GREENROOM_STORE' : '--store', store ?? ''),
  ]
  const faults = used.flatMap(([setting, path = '', access]) => {
    const why = isAbsolute(path) ? sandbox.whyUnreachable(resolve(path), access) : undefined
    return why === undefined ? [] : [`${setting}: ${why}`]
  })
  return [...faults, ...folderAsStore(store ?? '')]
}

/** The service and `sudo greenroom` have different working directories, so they would open different stores. */
export function relativeStoreFaults({ GREENROOM_STORE: store = '' }: Variables): string[] {
  if (!/^sqlite3?:(?:\/\/)?[^/~"':]/i.test(store)) return []
  return [
    `GREENROOM_STORE has a relative path: give the whole one, which for the service begins with ${HOME_FOLDER}/work`,
  ]
}

function socketFolders({ listen = [] }: MembershipOptions['up']): UsedPath[] {
  const sockets = MESH_OPTIONS.listen(listen, 'listen')?.flatMap(
    (address) => /^\/unix\/([^/]+)/.exec(address)?.[1] ?? [],
  )
  return (sockets ?? []).map((socket) => ['--listen', dirname(decodeURIComponent(socket)), 'write'])
}

function pathsOfStore(setting: string, store: string): UsedPath[] {
  const file = sqliteFile(store)
  // SQLite writes its journal beside the file.
  if (file !== undefined) return [dirname(file), ...[file].filter(existsSync)].map((path) => [setting, path, 'write'])
  const parameters = parsePostgresUrl(store)?.parameters ?? []
  return parameters
    .filter(([name]) => FILE_PARAMETERS.has(name))
    .map(([, path]) => [setting, path?.split(',')[0], 'read'])
}

function folderAsStore(store: string): string[] {
  const file = sqliteFile(store)
  if (file === undefined || !existsSync(file) || statSync(file).isFile()) return []
  return [`the store ${file} is no file: name one, such as sqlite:${HOME_FOLDER}/shop.db`]
}

function sqliteFile(store: string): string | undefined {
  return /^sqlite:(.*)/.exec(store)?.[1]
}
