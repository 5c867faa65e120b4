// Measures the CPU time of many programs of one mesh, with the installed package.
import { copyFileSync, rmSync, symlinkSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { makeNetwork } from '../../test/hosts/support/network.ts'
import { execute, newProject } from '../../test/support/installed.ts'
import { ManyPrograms, writeIdleProgram } from '../../test/support/many-programs.ts'
import { releasedBuild } from '../../test/support/released.ts'
import { type Command, type Reading, serve } from '../driver.ts'

const ROOTS = Number(process.env['GREENROOM_BENCH_ROOTS'] ?? 16)
/** Windows to wait before an idle mesh is measured. Until then it drops spare links, and V8 compiles and collects. */
const REST_WINDOWS = 150
/** Windows in one reading of an idle mesh, so that it includes a sync. */
const IDLE_WINDOWS = 25

const folders = [await newProject(), await buildRelease()] as const
const [project] = folders
for (const folder of folders) writeIdleProgram(folder)

interface Idle {
  readonly what: string
  readonly meshes: readonly ManyPrograms[]
  end(): Promise<void>
}

let idle: Idle | undefined

async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'programs') throw new Error(`programs do not measure '${command.type}'`)
  const { what, windowMs } = command
  if (idle?.what !== what) {
    await idle?.end()
    idle = undefined
  }
  if (what === 'start') return await starts()
  idle ??= await startIdle(what, windowMs)
  const { meshes } = idle
  const cpu = async (): Promise<number[]> => await Promise.all(meshes.map((mesh) => mesh.cpuMs()))
  const [before, began] = [await cpu(), performance.now()]
  await delay(IDLE_WINDOWS * windowMs)
  const [ours = 0, released = 0] = (await cpu()).map(
    (ms, index) => (100 * (ms - before[index]!)) / ROOTS / (performance.now() - began),
  )
  return { ours, released, over: ours / released }
}

/** The CPU time of all programs for each of starts 4 to 7, and for each of starts 17 to 20. */
async function starts(): Promise<Reading> {
  await using programs = new ManyPrograms(project)
  const perStart = async (skipped: number): Promise<number> => {
    await programs.start(skipped)
    const before = await programs.cpuMs()
    await programs.start(4)
    return ((await programs.cpuMs()) - before) / 4
  }
  const [early, late] = [await perStart(3), await perStart(9)]
  return { early, late, over: late / early }
}

/** Starts a mesh of each build. They take turns, so that both are equally old. */
async function startIdle(what: 'idle' | 'apart', windowMs: number): Promise<Idle> {
  const network = what === 'apart' ? makeNetwork(2) : undefined
  const meshes = folders.map((folder, index) => new ManyPrograms(folder, network?.hosts[index]))
  const end = async (): Promise<void> => {
    for (const mesh of meshes) await mesh[Symbol.asyncDispose]()
    network?.[Symbol.dispose]()
  }
  idle = { what, meshes, end }
  for (let started = 0; started < ROOTS; started++) for (const mesh of meshes) await mesh.start(1)
  await delay(REST_WINDOWS * windowMs)
  return idle
}

/** Returns a temporary folder with the package of 0.2.0. */
async function buildRelease(): Promise<string> {
  const sources = await releasedBuild('0.2.0')
  const folder = await mkdtemp(join(tmpdir(), 'greenroom-release-'))
  copyFileSync(join(sources, 'package.json'), join(folder, 'package.json'))
  symlinkSync(join(sources, 'node_modules'), join(folder, 'node_modules'))
  await execute(process.execPath, ['scripts/build.ts', join(folder, 'dist')], sources)
  return folder
}

try {
  await serve(measure, new Promise(() => {}))
} finally {
  await idle?.end()
  for (const folder of folders) rmSync(folder, { recursive: true, force: true })
}
