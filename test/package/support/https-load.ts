// Visitors of the shop on the machines with systemd: clients that write, and one that sends only bad requests.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import type { Host } from '../../hosts/support/network.ts'
import { eventually } from '../../support/eventually.ts'
import type { Arrival, BadRequest } from '../fixtures/bad-visitor.ts'
import type { Write } from '../fixtures/https-writes.ts'
import type { Datacentre, SystemdMachine } from './systemd-machines.ts'

/** Caddy signs such a name with its own authority. */
export const DOMAIN = 'shop.localhost'
const CLIENTS = 6
const SAME_MOMENT_MS = 250
const WRITERS = fileURLToPath(new URL('../fixtures/https-writes.ts', import.meta.url))
const BAD_VISITOR = fileURLToPath(new URL('../fixtures/bad-visitor.ts', import.meta.url))

/** A host's process or machine has ended at some moment of this time. */
interface Loss {
  readonly host: string
  readonly from: number
  readonly to: number
}

interface Client {
  readonly stdin: Writable
  readonly closed: Promise<unknown>
}

export class Load {
  readonly writes: Write[] = []
  readonly badRequests: BadRequest[] = []
  readonly arrivals: Arrival[] = []
  readonly #powerCuts: Loss[] = []
  readonly #machines: readonly SystemdMachine[]
  readonly #writers: Client
  readonly #badVisitor: Client

  constructor({ laptop, folder, machines }: Datacentre, proxy: SystemdMachine, certificate: string) {
    this.#machines = machines
    const file = join(folder, 'root.crt')
    writeFileSync(file, certificate)
    const site = [proxy.host.address, DOMAIN, file]
    this.#writers = startClient(laptop, [WRITERS, ...site, `${CLIENTS}`], (line) => {
      this.writes.push(JSON.parse(line) as Write)
    })
    this.#badVisitor = startClient(laptop, [BAD_VISITOR, ...site, laptop.address], (line) => {
      const event = JSON.parse(line) as BadRequest | Arrival
      if (event.type === 'request') this.badRequests.push(event)
      else this.arrivals.push(event)
    })
  }

  /** Waits until each client has had an answer to a request that it began after this call. */
  async untilAllServed(): Promise<void> {
    const since = Date.now()
    const served = (): Write[] =>
      this.writes.filter(({ startedAt, answer }) => startedAt > since && answer !== undefined)
    await eventually('each client is served', () => new Set(served().map(({ key }) => key)).size === CLIENTS, 120_000)
  }

  async untilServedBy(answer: string): Promise<void> {
    const since = this.writes.length
    await eventually(`${answer} answers`, () => this.writes.slice(since).some((one) => one.answer === answer), 60_000)
  }

  /** From now on, the bad requests crash this edition, on all hosts but the spared one. */
  crashEdition(edition: string, spared = ''): void {
    this.#badVisitor.stdin.write(`${edition}/${spared}\n`)
  }

  async switchOff(machine: SystemdMachine): Promise<void> {
    const from = Date.now()
    await machine.switchOff()
    this.#powerCuts.push({ host: machine.name, from, to: Date.now() })
  }

  /** Runs a step, and returns the failed writes that were not in flight at a crash or a power cut. */
  async failuresOf(step: () => Promise<unknown>): Promise<Write[]> {
    const since = Date.now()
    await step()
    await this.untilAllServed()
    const first = this.unexplainedFailures().find(({ endedAt }) => endedAt >= since)
    if (first !== undefined) await this.#printEvidence(first)
    return this.unexplainedFailures()
  }

  unexplainedFailures(): Write[] {
    return this.writes.filter((write) => write.error !== undefined && !this.#wasInFlightAtLoss(write))
  }

  /** The bad requests that have not arrived exactly once. A crash or a power cut may come before the witness is told. */
  miscounted(): BadRequest[] {
    const byId = Map.groupBy(this.arrivals, ({ id }) => id)
    return this.badRequests.filter((request) => {
      const count = byId.get(request.id)?.length ?? 0
      return count > 1 || (count === 0 && !this.#wasInFlightAtLoss(request))
    })
  }

  /** Each lies between a request's arrival and its failure. */
  crashes(): Loss[] {
    const endOf = (id: number): number => this.badRequests.find((request) => request.id === id)?.endedAt ?? Date.now()
    return this.arrivals.filter(({ crashes }) => crashes).map(({ id, at, host }) => ({ host, from: at, to: endOf(id) }))
  }

  async stop(): Promise<void> {
    for (const { stdin, closed } of [this.#badVisitor, this.#writers]) {
      stdin.end()
      await closed
    }
  }

  /** Prints the losses, and what each machine has logged around a failure. The journals end with the test. */
  async #printEvidence(write: Write): Promise<void> {
    console.log(JSON.stringify({ write, crashes: this.crashes(), powerCuts: this.#powerCuts }))
    const second = Math.round(write.endedAt / 1_000)
    const line = `journalctl --output short-unix --since @${second - 3} --until @${second + 3}`
    for (const machine of this.#machines) {
      // A machine that is off has no journal to read.
      const journal = await machine.run(line).catch(String)
      console.log(`${machine.name}:\n${journal}`)
    }
  }

  #wasInFlightAtLoss({ startedAt, endedAt, error, stickyTo }: Write | (BadRequest & Partial<Write>)): boolean {
    const losses = [...this.#crashesThatCanCause(error, endedAt), ...this.#powerCuts]
    return losses.some(({ host, from, to }) => host === (stickyTo ?? host) && startedAt <= to && endedAt >= from)
  }

  /** A crash closes its connections. Caddy then answers 502, or an empty 503 if no host was healthy. */
  #crashesThatCanCause(error: string | undefined, endedAt: number): Loss[] {
    if (error === undefined || error.includes('502')) return this.crashes()
    // A request that finds no host gets that 503 too, so it must end with the crash.
    return error === 'Error: 503 ' ? this.crashes().filter(({ to }) => endedAt <= to + SAME_MOMENT_MS) : []
  }
}

function startClient(laptop: Host, args: readonly string[], onLine: (line: string) => void): Client {
  const [command, ...rest] = [...laptop.command, process.execPath, ...args]
  const child = spawn(command!, rest, { stdio: ['pipe', 'pipe', 'inherit'] })
  createInterface(child.stdout).on('line', onLine)
  return { stdin: child.stdin, closed: once(child, 'close') }
}
