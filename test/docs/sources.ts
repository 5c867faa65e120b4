import { globSync, readFileSync } from 'node:fs'

const root = new URL('../../', import.meta.url)

/** Reads a text file by its path from the project root. */
export function readProjectFile(path: string): string {
  return readFileSync(new URL(path, root), 'utf8')
}

/** The source code of the library and the command, as one string. */
export function readSources(): string {
  return globSync('{node,rpc,discovery,nursery,features,patterns,startup,telemetry,testing,cli,web}/**/*.ts', {
    cwd: root,
  })
    .map(readProjectFile)
    .join('\n')
}
