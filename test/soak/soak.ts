import { readFile, rm, writeFile } from 'node:fs/promises'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { makeNetwork, type Network } from '../hosts/support/network.ts'
import { type Rng, seeded } from '../simulator/rng.ts'
import { newProject } from '../support/installed.ts'
import type { Outcome, Sample } from './fixtures/workload.ts'
import { compareSamples, megabytes } from './growth.ts'
import { planReboot, planRound, type SoakSize, workersOf } from './plan.ts'
import { SoakHost } from './soak-host.ts'

export interface SoakResult {
  /** What succeeded, and what failed because its target's host lost power. */
  readonly counts: Record<Outcome['kind'] | 'reboots' | 'lostToReboots', number>
  /** Empty when the soak passed. */
  readonly failures: string[]
}

type Print = (line: string) => void

/** Runs a soak on the installed package. The seed fixes the workload and the reboots, but not the system's scheduling. */
export async function soak(size: SoakSize, seed: number, print: Print): Promise<SoakResult> {
  const project = await newProject()
  try {
    const source = await readFile(new URL('fixtures/workload.ts', import.meta.url), 'utf8')
    // As JavaScript, so that thousands of actors do not each load the type stripper.
    await writeFile(
      join(project, 'workload.js'),
      stripTypeScriptTypes(source).replace('../../../index.ts', 'greenroom'),
    )
    using network = makeNetwork(3)
    return await new Soak(network, project, size, print).run(seed)
  } finally {
    await rm(project, { recursive: true, force: true, maxRetries: 3 })
  }
}

class Soak {
  readonly #hosts: readonly SoakHost[]
  readonly #size: SoakSize
  readonly #print: Print
  readonly #ids = new Map<SoakHost, string>()
  readonly #counts = { jobs: 0, lookUps: 0, actors: 0, reboots: 0, lostToReboots: 0 }
  readonly #failures: string[] = []
  /** The host that has lost power in this round. */
  #rebooting: SoakHost | undefined

  constructor(network: Network, project: string, size: SoakSize, print: Print) {
    const start = performance.now()
    this.#size = size
    this.#print = (line) => print(`${((performance.now() - start) / 1_000).toFixed(0).padStart(4)} s  ${line}`)
    const events = { onOutcome: (outcome: Outcome) => this.#count(outcome), onLine: this.#print }
    this.#hosts = network.hosts.map((host) => new SoakHost(network, host, project, events))
  }

  async run(seed: number): Promise<SoakResult> {
    const { rounds } = this.#size
    let invitation: string | undefined
    for (const host of this.#hosts) {
      this.#ids.set(host, await host.boot(invitation))
      invitation ??= (await host.ask({ type: 'invite' })) as string
    }
    await this.#meet()
    const seeds = seeded(seed)
    const samples: Sample[][] = []
    for (let round = 0; round < rounds; round++) {
      await this.#round(round, seeds)
      samples.push(await this.#sample(round))
    }
    for (const { text, flat } of compareSamples(samples[Math.floor(rounds / 2)]!, samples.at(-1)!)) {
      if (flat) this.#print(text)
      else this.#fail(`growth in the second half: ${text}`)
    }
    for (const host of this.#hosts) if ((await host.stop()) !== 0) this.#fail(`${host.name} did not end cleanly`)
    return { counts: this.#counts, failures: this.#failures }
  }

  /** The hosts reboot in the first rounds, so that every process lives through the whole second half. */
  async #round(round: number, seeds: Rng): Promise<void> {
    const hosts = this.#hosts
    const roots = hosts.map(({ name }) => name)
    // Later rounds make up for the actors that reboots cut short.
    const actors = Math.ceil((this.#size.actors - this.#counts.actors) / (this.#size.rounds - round) / hosts.length)
    const running = hosts.map(async (host, i) => {
      const plan = planRound(seeded(seeds() * 2 ** 32), this.#size, roots, actors, round === 0 && i === 1)
      await host.ask({ type: 'round', round: plan })
    })
    const victim = hosts[round / Math.floor(this.#size.rounds / 2 / hosts.length)]
    await Promise.all([...running, victim && this.#reboot(victim, seeds)])
    await this.#meet()
    this.#rebooting = undefined
  }

  async #reboot(host: SoakHost, rng: Rng): Promise<void> {
    const { afterMs, downtimeMs } = planReboot(rng, this.#size)
    await delay(afterMs)
    this.#print(`${host.name} loses power for ${Math.round(downtimeMs)} ms`)
    this.#rebooting = host
    await host.powerOff()
    await delay(downtimeMs)
    if ((await host.boot()) !== this.#ids.get(host)) this.#fail(`${host.name} came back with another identity`)
    this.#counts.reboots += 1
  }

  /** Waits until every long-lived actor reaches every other one. */
  async #meet(): Promise<void> {
    const names = this.#hosts.flatMap(({ name }) => [name, ...workersOf(name)])
    await Promise.all(this.#hosts.map(async (host) => await host.ask({ type: 'meet', names })))
  }

  async #sample(round: number): Promise<Sample[]> {
    const replies = await Promise.all(this.#hosts.map(async (host) => await host.ask({ type: 'sample' })))
    const samples = replies.flat() as Sample[]
    const { actors, jobs, lookUps } = this.#counts
    const memory = samples.map(({ bytes, descriptors }) => `${megabytes(bytes)}/${descriptors}`).join(' ')
    this.#print(
      `round ${round + 1}/${this.#size.rounds}: ${actors} actors, ${jobs} jobs, ${lookUps} look-ups, ${this.#failures.length} failures; MB/descriptors ${memory}`,
    )
    return samples
  }

  #count({ kind, needs, error }: Outcome): void {
    if (error === undefined) this.#counts[kind] += 1
    else if (needs.some((name) => name.split('/')[0] === this.#rebooting?.name)) this.#counts.lostToReboots += 1
    else this.#fail(`${kind} (${needs.join(', ')}): ${error}`)
  }

  #fail(text: string): void {
    this.#failures.push(text)
    this.#print(`FAILED ${text}`)
  }
}
