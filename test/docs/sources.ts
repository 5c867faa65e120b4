import { globSync, readFileSync } from 'node:fs'

const root = new URL('../../', import.meta.url)

/** The folders of the library and the command, as a list for a glob. */
export const SOURCE_FOLDERS =
  'node,rpc,discovery,nursery,features,patterns,durable,deploy,startup,telemetry,testing,cli,web'

/** Reads a text file by its path from the project root. */
export function readProjectFile(path: string): string {
  return readFileSync(new URL(path, root), 'utf8')
}

/** The source code of the library and the command, as one string. */
export function readSources(): string {
  return globSync(`{${SOURCE_FOLDERS}}/**/*.ts`, { cwd: root }).map(readProjectFile).join('\n')
}
