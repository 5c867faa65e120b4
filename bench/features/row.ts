// Times one row of a group. It needs Linux.
import { type ChildProcessWithoutNullStreams, execFile, spawn } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { promisify } from 'node:util'

export interface Row {
  readonly name: string
  readonly cpuMs: number
  readonly wallMs: number
}

/** 1 or 10. A row's name gives its size at 1. */
export const SCALE: number = Number(process.env['FEATURES_SCALE'] ?? 1)
export const MESH = { mesh: 'features', profile: 'lan', logLevel: 'error' } as const
const COMMAND = 'node_modules/greenroom/dist/cli/index.js'
const MS_PER_TICK = 10

/** Prints the mean cost of `work`. If it is repeated, its first run does not count. */
export async function row(name: string, work: (turn: number) => unknown, turns: number = 1): Promise<void> {
  if (turns > 1) await work(turns)
  const others = descendantsMs('self')
  const [own, start] = [process.cpuUsage(), performance.now()]
  for (let turn = 0; turn < turns; turn++) await work(turn)
  const [{ user, system }, wallMs] = [process.cpuUsage(own), performance.now() - start]
  const cpuMs = (user + system) / 1e3 + descendantsMs('self') - others
  console.log(JSON.stringify({ name, cpuMs: cpuMs / turns, wallMs: wallMs / turns } satisfies Row))
}

/** The CPU time of a process's descendants, living or ended. */
function descendantsMs(pid: string): number {
  const [user, system] = read(`/proc/${pid}/stat`).split(') ').at(-1)!.split(' ').slice(13, 15)
  let ms = MS_PER_TICK * (Number(user ?? 0) + Number(system ?? 0))
  for (const child of globSync(`/proc/${pid}/task/*/children`).flatMap((file) => read(file).match(/\d+/g) ?? [])) {
    for (const thread of globSync(`/proc/${child}/task/*/schedstat`)) ms += Number(read(thread).split(' ')[0]) / 1e6
    ms += descendantsMs(child)
  }
  return ms
}

function read(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    // The process or thread has just ended.
    return ''
  }
}

export async function command(line: string): Promise<void> {
  await promisify(execFile)(process.execPath, commandArguments(line), { maxBuffer: Infinity })
}

export function startCommand(line: string): ChildProcessWithoutNullStreams {
  return spawn(process.execPath, commandArguments(line))
}

function commandArguments(line: string): string[] {
  return [COMMAND, ...line.split(' '), '--mesh', MESH.mesh]
}

export function range(length: number): number[] {
  return Array.from({ length }, (_, n) => n)
}

/** Calls `work` with each number below `count`, 200 at a time. */
export async function each(count: number, work: (n: number) => unknown): Promise<void> {
  const left = range(count).values()
  const loop = async (): Promise<void> => {
    for (const n of left) await work(n)
  }
  await Promise.all(range(200).map(loop))
}
