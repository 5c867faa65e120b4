import { readFileSync } from 'node:fs'
import { expose } from '../../index.ts'

const TICK_MS = 10

export function echo(value: unknown): unknown {
  return value
}

/** The CPU time of this process and of its children that have ended. Only Linux tells the latter. */
export function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  const fields = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1)!.split(' ')
  return (user + system) / 1_000 + (Number(fields[13]) + Number(fields[14])) * TICK_MS
}

export const worker = expose(import.meta, { echo, cpuMs }, 'history-bench')
