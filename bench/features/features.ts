// Prints the CPU time of the features that no other benchmark covers, small and at ten times the size.
//
//   node bench/features/features.ts [--app=FOLDER] [group...]
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempDisposableSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { newProject, shellEnvironment } from '../../test/support/installed.ts'
import type { Row } from './row.ts'

const GROUPS = ['calls', 'actors', 'entities', 'workflows', 'pages', 'hosts', 'testing']
const ENTRIES = { 'index.ts': '', 'observe.ts': '/observe', 'admin.ts': '/admin' }
const FOLDER_ENTRIES = ['web', 'testing']

/** The groups import the sources, so files of those names lead to the installed package. */
function copyGroups(folder: string): void {
  const lead = (file: string, entry: string): void =>
    writeFileSync(join(folder, file), `export * from 'greenroom${entry}'\n`)
  cpSync(import.meta.dirname, join(folder, 'bench/features'), { recursive: true })
  for (const [file, entry] of Object.entries(ENTRIES)) lead(file, entry)
  for (const name of FOLDER_ENTRIES) {
    mkdirSync(join(folder, name), { recursive: true })
    lead(`${name}/index.ts`, `/${name}`)
  }
}

/** Runs a group in a new process, with new folders for the mesh's files. */
function measure(folder: string, group: string, scale: number): Row[] {
  using home = mkdtempDisposableSync(join(tmpdir(), 'features-'))
  const homes = ['HOME', 'XDG_RUNTIME_DIR', 'XDG_STATE_HOME', 'XDG_CONFIG_HOME'].map((name) => [name, home.path])
  const env = { ...shellEnvironment(), ...(Object.fromEntries(homes) as object), FEATURES_SCALE: String(scale) }
  const file = join(folder, `bench/features/${group}.ts`)
  const output = execFileSync(process.execPath, [file], { cwd: folder, env, encoding: 'utf8' })
  return output
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Row)
}

function show({ cpuMs, wallMs }: Row): string {
  const digits = (ms: number): string => String(Number(ms.toPrecision(3)))
  return `${digits(cpuMs)} (${digits(wallMs)})`.padStart(18)
}

const { values, positionals } = parseArgs({ options: { app: { type: 'string' } }, allowPositionals: true })
const project = values.app ?? (await newProject())
try {
  copyGroups(project)
  console.log(`${'CPU (wall) in ms'.padEnd(64)}${'small'.padStart(18)}${'ten times'.padStart(18)}  growth`)
  for (const group of positionals.length > 0 ? positionals : GROUPS) {
    const [smalls, larges] = [measure(project, group, 1), measure(project, group, 10)]
    for (const [index, small] of smalls.entries()) {
      const growth = (larges[index]!.cpuMs / small.cpuMs).toFixed(1)
      console.log(`${small.name.padEnd(64)}${show(small)}${show(larges[index]!)}${growth.padStart(8)}`)
    }
  }
} finally {
  if (values.app === undefined) rmSync(project, { recursive: true, force: true })
}
