// Plays seeded faults on owners on three hosts, while programs on two other hosts call their keys.
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { profiles } from '../../../../discovery/records/profile.ts'
import { meshHosts } from '../../../hosts/support/claimants.ts'
import type { Machines } from '../../../hosts/support/machines.ts'
import { monotonic } from '../../../hosts/support/monotonic.ts'
import { type Host, whyNoNetwork } from '../../../hosts/support/network.ts'
import { randomSource, type RandomSource } from '../../../rpc/fixtures/random.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { deadline } from '../../../support/headroom.ts'
import type { Program } from '../../../support/program.ts'
import { type Fact, KEYS } from '../fixtures/tally.ts'
import { brokenLaws, type Period } from './laws.ts'

const STEPS = ['partition', 'freeze', 'kill', 'join', 'rollout'] as const
const { claimLease } = profiles.lan

export function testSeeds(seeds: readonly number[]): void {
  expectNothingLeft(10_000)
  for (const seed of seeds) {
    const title = `no key is open twice, and each answered call counts once unless open is told`
    test.skipIf(whyNoNetwork() !== undefined)(
      `${title}: seed ${seed} (needs root)`,
      { timeout: deadline(300_000) },
      async ({ skip }) => {
        using machines = meshHosts(5, skip)
        const play = new Play(machines, randomSource(seed))
        try {
          await play.run()
          expect(brokenLaws(play.facts(), play.faulty).slice(0, 20)).toEqual([])
        } catch (error) {
          console.log([...play.log, ...play.programs.flatMap(({ stderr }) => stderr)].join('\n'))
          throw error
        }
      },
    )
  }
}

class Play {
  readonly programs: Program[] = []
  readonly faulty: Period[] = []
  readonly log: string[] = []
  readonly #machines: Machines
  readonly #random: RandomSource
  readonly #owners: { readonly host: Host; program: Program }[] = []
  readonly #callers: Program[] = []

  constructor(machines: Machines, random: RandomSource) {
    this.#machines = machines
    this.#random = random
  }

  async run(): Promise<void> {
    const { hosts } = this.#machines
    for (const host of hosts.slice(0, 3)) this.#owners.push({ host, program: await this.#start(host, 'owns', true) })
    for (const host of hosts.slice(3)) this.#callers.push(await this.#start(host, 'calls', false))
    await this.#untilSettled()
    const steps = STEPS.map((step) => ({ step, rank: this.#random.int(1_000) })).toSorted((a, b) => a.rank - b.rank)
    for (const { step } of steps) {
      const owner = this.#owners[this.#random.int(3)]!
      this.log.push(`${new Date().toISOString()} ${step} of ${owner.program.pid}`)
      await this[step](owner)
    }
  }

  facts(): Fact[] {
    // A kill may cut the last line short.
    return this.programs.flatMap(({ stdout }) =>
      stdout.filter((line) => line.endsWith('}')).map((line) => JSON.parse(line) as Fact),
    )
  }

  /** One caller stays with the owner. */
  async partition({ host }: { host: Host }): Promise<void> {
    const { network, hosts } = this.#machines
    const side = [host, hosts[3]!]
    await this.#inFault(undefined, async () => {
      network.split(
        side,
        hosts.filter((other) => !side.includes(other)),
      )
      await delay(this.#faultMs())
      network.heal()
    })
  }

  async freeze({ program }: { program: Program }): Promise<void> {
    await this.#inFault(program.pid, async () => {
      program.kill('SIGSTOP')
      await delay(this.#faultMs())
      program.kill('SIGCONT')
    })
  }

  async kill(owner: { host: Host; program: Program }): Promise<void> {
    await this.#inFault(owner.program.pid, async () => {
      owner.program.kill('SIGKILL')
      await owner.program.waitForExit()
      await delay(this.#random.int(2_000))
      owner.program = await this.#start(owner.host, 'owns', true)
    })
  }

  /** Two more owners come and go. They have no port. */
  async join(): Promise<void> {
    const more = await Promise.all(this.#machines.hosts.slice(3).map((host) => this.#start(host, 'owns', false)))
    await this.#untilSettled()
    await Promise.all(more.map(async (program) => await stop(program)))
    await this.#untilSettled()
  }

  async rollout(): Promise<void> {
    for (const owner of this.#owners) {
      await stop(owner.program)
      owner.program = await this.#start(owner.host, 'owns', true)
      await delay(this.#random.int(3_000))
    }
    await this.#untilSettled()
  }

  /** Around the lease, or well beyond it. */
  #faultMs(): number {
    return claimLease - 2_000 + this.#random.int(claimLease + 2_000)
  }

  async #inFault(pid: number | undefined, fault: () => Promise<void>): Promise<void> {
    const from = monotonic()
    await fault()
    await this.#untilSettled()
    this.faulty.push({ from, to: monotonic(), ...(pid !== undefined && { pid }) })
  }

  /** Waits until each owner has run a call, and then until each caller has an answer from each key. */
  async #untilSettled(): Promise<void> {
    const newFacts = (programs: Program[], type: Fact['type']) => {
      const starts = programs.map(({ stdout }) => stdout.length)
      return () =>
        programs.map(({ stdout }, at) => stdout.slice(starts[at]).filter((line) => line.includes(`"${type}"`)))
    }
    const runs = newFacts(
      this.#owners.map(({ program }) => program),
      'run',
    )
    await eventually('each owner runs calls', () => runs().every(({ length }) => length > 0), 60_000)
    const answers = newFacts(this.#callers, 'answer')
    const areAnswered = (lines: string[]) =>
      KEYS.every((key) => lines.filter((line) => line.includes(`"${key}"`)).length > 2)
    await eventually('each key answers', () => answers().every(areAnswered), 60_000)
  }

  async #start(host: Host, role: string, hasPort: boolean): Promise<Program> {
    const ports = this.#machines.hosts.slice(0, 3).map(({ address }) => `${address}:4001`)
    const options = {
      mesh: 'hosts',
      name: `${role}-${host.number}`,
      join: ports,
      ...(hasPort && { listen: ['0.0.0.0:4001'] }),
    }
    const program = await this.#machines.start(host, 'test/patterns/keys/fixtures/owner.ts', {
      args: [role, JSON.stringify(options)],
      env: { TELLS: '1', IDLE_MS: '300' },
    })
    this.programs.push(program)
    await program.waitForLine(/^ready$/, 30_000)
    return program
  }
}

async function stop(program: Program): Promise<void> {
  program.kill('SIGTERM')
  await program.waitForExit(20_000)
}
