import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Host, makeNetwork, whyNoNetwork } from '../../test/hosts/support/network.ts'
import type { LinkShape } from '../../test/support/slow-link.ts'
import type { Reading } from '../driver.ts'
import { makeCertificate } from '../floors/certificate.ts'
import type { Request, Setup, Usage } from './end.ts'
import { type Column, PORTS, type System, systemOf, type Work } from './plan.ts'
import type { Outcome } from './workloads.ts'

/** Timeout for a process's start and for each request. */
const TIMEOUT_MS = 60_000

/** Two network namespaces with a link between them, and a caller and a callee for each system. */
export class TwoHosts implements AsyncDisposable {
  readonly #shape: LinkShape
  readonly #network = makeNetwork(2)
  readonly #folder = mkdtempSync(join(tmpdir(), 'greenroom-bench-'))
  readonly #ends = new Map<System, readonly [caller: ChildProcess, callee: ChildProcess]>()
  readonly #exits: Promise<unknown>[] = []

  constructor(shape: LinkShape) {
    this.#shape = shape
  }

  async start(columns: readonly Column[], tools: string | undefined): Promise<void> {
    await this.#startRouter()
    const [near, far] = this.#network.hosts as [Host, Host]
    const setup = { ...makeCertificate(), host: far.address, tools }
    const startSystem = async (system: System): Promise<void> => {
      const [caller, callee] = [this.#spawn(near.command, system), this.#spawn(far.command, system)]
      const invitation = await ask<string>(callee, { ...setup, role: 'callee', invitation: '' } satisfies Setup)
      await ask(caller, { ...setup, role: 'caller', invitation } satisfies Setup)
      this.#ends.set(system, [caller, callee])
    }
    await Promise.all([...new Set(columns.map(systemOf))].map(startSystem))
  }

  /** Runs one turn. CPU time and peak memory are sums over both ends. */
  async measure(column: Column, work: Work, windowMs: number): Promise<Reading> {
    const [caller, callee] = this.#ends.get(systemOf(column))!
    const usage = async (): Promise<Usage> => {
      const [a, b] = await Promise.all([ask<Usage>(caller, { column }), ask<Usage>(callee, { column })])
      return { cpuUs: a.cpuUs + b.cpuUs, peakMb: a.peakMb + b.peakMb }
    }
    const before = await usage()
    const request: Request = { column, work, windowMs, roundTripMs: this.#shape.roundTripMs }
    const outcome = await ask<Outcome>(caller, request)
    const after = await usage()
    return { ...outcome, cpu: (after.cpuUs - before.cpuUs) / outcome.done, memory: after.peakMb }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#network[Symbol.dispose]()
    await Promise.all(this.#exits)
    rmSync(this.#folder, { recursive: true, force: true })
  }

  /** Closes all ports but ours, so that nothing bypasses the delay. Without a delay the kernel routes the packets. */
  async #startRouter(): Promise<void> {
    const { router, hosts } = this.#network
    const ports = `{ ${Object.values(PORTS).join(', ')} }`
    const isDelayed = this.#shape.roundTripMs > 0
    const input = `table ip bench {
      chain pass { type filter hook forward priority 0; policy drop; tcp dport ${ports} accept; tcp sport ${ports} accept; }
      ${isDelayed ? `chain delay { type nat hook prerouting priority -100; tcp dport ${ports} redirect; }` : ''}
    }`
    execFileSync(router[0]!, [...router.slice(1), 'nft', input])
    if (isDelayed)
      await ask(this.#spawn(router, 'router'), { shape: this.#shape, hosts: hosts.map(({ address }) => address) })
  }

  #spawn([program = '', ...args]: readonly string[], name: System | 'router'): ChildProcess {
    const folder = mkdtempSync(join(this.#folder, name))
    const { GREENROOM_MESH: _, ...inherited } = process.env
    const child = spawn(program, [...args, process.execPath, join(import.meta.dirname, `${name}-end.ts`)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      env: { ...inherited, XDG_RUNTIME_DIR: folder, XDG_STATE_HOME: join(folder, 'state') },
    })
    this.#exits.push(once(child, 'exit'))
    return child
  }
}

async function ask<T>(child: ChildProcess, message: object): Promise<T> {
  const failed = Promise.withResolvers<never>()
  const fail = (why: string): void => failed.reject(new Error(`${child.spawnargs.at(-1)} ${why}`))
  const timer = setTimeout(fail, TIMEOUT_MS, `did not reply within ${TIMEOUT_MS} ms`)
  const onExit = (): void => fail('has exited')
  child.once('exit', onExit).send(message)
  try {
    return ((await Promise.race([once(child, 'message'), failed.promise])) as [T])[0]
  } finally {
    clearTimeout(timer)
    child.off('exit', onExit)
  }
}

export function whyNoTwoHosts(): string | undefined {
  return whyNoNetwork() ?? (spawnSync('nft', ['--version']).status === 0 ? undefined : 'nftables is not installed')
}
