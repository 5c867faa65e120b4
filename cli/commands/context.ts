import { contextsFile, saveContexts, meshOf, readContexts } from '../kit/mesh/contexts.ts'
import { openOutput } from '../kit/output/output.ts'
import type { Column } from '../kit/output/table.ts'
import type { SetupOptions } from '../declare/setup.ts'

/** A named mesh, as `context list --json` prints it. */
interface ContextReport {
  readonly name: string
  readonly mesh: string
  /** Whether this is the default context. */
  readonly current: boolean
}

export async function listContexts(options: SetupOptions['list']): Promise<void> {
  const output = openOutput(options.json === true)
  const { current, meshes } = readContexts()
  const reports = [...meshes].map(([name, mesh]) => ({ name, mesh, current: name === current }))
  if (output.json) await output.document(reports)
  else if (reports.length === 0)
    output.note("there are no contexts: add one with 'greenroom context add <name> <mesh or invitation>'")
  else await output.table(COLUMNS, reports)
}

/** Makes a context the default. */
export async function useContext(name: string, options: SetupOptions['use']): Promise<void> {
  const contexts = readContexts()
  const mesh = meshOf(contexts, name)
  await saveContexts({ ...contexts, current: name })
  await printResult({ name, mesh, current: true }, `mesh '${mesh}' is now the default`, options)
}

/** Removes a context. The machine stays in the mesh until `greenroom leave`. */
export async function removeContext(name: string, options: SetupOptions['remove']): Promise<void> {
  const contexts = readContexts()
  const mesh = meshOf(contexts, name)
  const meshes = new Map(contexts.meshes)
  meshes.delete(name)
  await saveContexts({ current: contexts.current === name ? undefined : contexts.current, meshes })
  await printResult(
    { name, mesh, current: false },
    `context '${name}' is removed; this machine is still in mesh '${mesh}' if it was`,
    options,
  )
}

export async function showContextFile(options: SetupOptions['file']): Promise<void> {
  const output = openOutput(options.json === true)
  if (output.json) await output.document({ file: contextsFile() })
  else await output.line(contextsFile())
}

export async function printResult(report: ContextReport, words: string, options: SetupOptions['use']): Promise<void> {
  const output = openOutput(options.json === true)
  if (output.json) await output.document(report)
  else await output.line(words)
}

const COLUMNS: readonly Column<ContextReport>[] = [
  { title: '  NAME', cell: ({ current, name }) => `${current ? '*' : ' '} ${name}` },
  { title: 'MESH', cell: ({ mesh }) => mesh },
]
