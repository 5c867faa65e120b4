// What the caller's and the callee's process of every system have in common.
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import type { Column, Work } from './plan.ts'
import { type Client, perform } from './workloads.ts'

/** The first message to a process. */
export interface Setup {
  readonly role: 'caller' | 'callee'
  /** The callee's address. */
  readonly host: string
  readonly key: string
  readonly cert: string
  /** The folder in which the rivals are installed. */
  readonly tools: string | undefined
  /** What the callee said when it was ready. */
  readonly invitation: string
}

export type Request =
  | { readonly column: Column; readonly work: Work; readonly windowMs: number; readonly roundTripMs: number }
  | { readonly column: Column; readonly work?: undefined }

export interface Usage {
  readonly cpuUs: number
  readonly peakMb: number
}

/** This process's CPU time so far, and its peak resident memory since the last call. */
export function usage(): Usage {
  const { user, system } = process.cpuUsage()
  const peakKiB = Number(/VmHWM:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1])
  // Resets the peak.
  writeFileSync('/proc/self/clear_refs', '5')
  return { cpuUs: user + system, peakMb: (peakKiB * 1_024) / 1_000_000 }
}

/** Waits for the first message. The process exits when the benchmark does. */
export async function readSetup<T = Setup>(): Promise<T> {
  if (!process.connected) process.exit()
  process.once('disconnect', () => process.exit())
  return ((await once(process, 'message')) as [T])[0]
}

interface End {
  readonly invitation?: string
  readonly clients?: Partial<Record<Column, Client>>
  readonly usageOf?: (column: Column) => Usage | Promise<Usage>
}

/** Reports that the process is ready, then answers one request after another. */
export async function serveRequests({ invitation = '', clients = {}, usageOf = usage }: End = {}): Promise<never> {
  process.send?.(invitation)
  for (;;) {
    const [request] = (await once(process, 'message')) as [Request]
    process.send?.(
      request.work === undefined
        ? await usageOf(request.column)
        : await perform(clients[request.column]!, request.work, request.windowMs, request.roundTripMs),
    )
  }
}
