import { setTimeout as delay } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import { meshHosts } from '../../hosts/support/claimants.ts'
import type { Machines } from '../../hosts/support/machines.ts'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { pick, type Rng, seeded, shuffled } from '../../simulator/rng.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { type Server, startServer } from './support/servers.ts'

expectNothingLeft()

const HOSTS = 4
const KEEPERS = 3
/** Longer than the mesh takes to declare a death in profile `loopback`. */
const FAULT_MS = 4_000
const AGREEING = { timeout: deadline(40_000), interval: 200 }
const FAULTS = ['partition', 'freeze', 'kill', 'partition'] as const

/** Servers on four hosts, and what all of them must list once the faults are over. */
class Play {
  readonly #machines: Machines
  readonly #random: Rng
  readonly #servers: Server[] = []
  /** The keys of each server's entries in the presence. */
  readonly #online: string[][] = []
  /** Keys of the map that a confirmed write has set or deleted. Each key is set once, and deleted at most once. */
  readonly #set: string[] = []
  readonly #deleted: string[] = []
  #count = 0

  constructor(machines: Machines, seed: number) {
    this.#machines = machines
    this.#random = seeded(seed)
  }

  async start(at: number): Promise<void> {
    const { hosts } = this.#machines
    const host = hosts[at]!
    const join = hosts.slice(0, KEEPERS).map(({ address }) => `${address}:4001`)
    this.#online[at] = []
    this.#servers[at] = await startServer(
      {
        mesh: 'hosts',
        name: `h${at}`,
        profile: 'loopback',
        listen: [`${host.address}:4001`],
        join,
        keeps: at < KEEPERS,
      },
      { command: host.command, env: this.#machines.env(host) },
    )
  }

  async fault(kind: (typeof FAULTS)[number]): Promise<void> {
    const { network, hosts } = this.#machines
    const [victim = 0, ...others] = shuffled(this.#random, hosts.keys())
    const { program } = this.#servers[victim]!
    if (kind === 'partition') network.split([hosts[victim]!], hosts.toSpliced(victim, 1))
    else program.kill(kind === 'freeze' ? 'SIGSTOP' : 'SIGKILL')
    const working = kind === 'partition' ? [victim, ...others] : others
    const early = this.work(working)
    await delay(FAULT_MS)
    const late = this.work(working)
    network.heal()
    if (kind === 'freeze') program.kill('SIGCONT')
    if (kind === 'kill') await this.start(victim)
    await Promise.all([early, late])
  }

  async work(servers: readonly number[]): Promise<void> {
    await Promise.all(servers.flatMap((at) => [this.#changePresence(at), this.#changeMap(at)]))
  }

  /** The servers' answers that differ from what they should be, and the confirmed writes that do not hold. */
  async problems(): Promise<unknown[]> {
    const answers = await Promise.all(this.#servers.map(async (server) => await server.ask('read')))
    const online = this.#online
      .flat()
      .map((key) => `${key}=1`)
      .toSorted()
    const { flags = [] } = (answers[0]!.result ?? {}) as { flags?: string[] }
    const keys = new Set(flags.map((entry) => entry.split('=')[0]))
    return [
      ...answers.filter((answer) => !isDeepStrictEqual(answer, { result: { flags, online } })),
      ...this.#set.filter((key) => !keys.has(key)).map((key) => `${key} is lost`),
      ...this.#deleted.filter((key) => keys.has(key)).map((key) => `${key} is back`),
    ]
  }

  /** Returns the exit codes. */
  async stop(): Promise<unknown[]> {
    for (const { program } of this.#servers) program.endInput()
    return await Promise.all(this.#servers.map(async ({ program }) => (await program.waitForExit(20_000)).code))
  }

  async #changePresence(at: number): Promise<void> {
    const [server, own, key] = [this.#servers[at]!, this.#online[at]!, `user-${this.#count++}`]
    if (own.length > 1) await server.ask('remove', own.shift())
    own.push(key)
    await server.ask('add', key)
  }

  /** Sets a new key, and a contested one. It deletes only its own new key, which its keeper has then seen. */
  async #changeMap(at: number): Promise<void> {
    const [server, key, deletes] = [this.#servers[at]!, `key-${this.#count++}`, this.#random() < 0.5]
    const contested = server.ask(pick(this.#random, ['set', 'set', 'delete']), 'contested', key)
    const isConfirmed = async (...call: unknown[]): Promise<boolean> => {
      const { code } = await server.ask(...call)
      expect([undefined, 'NOT_DELIVERED', 'NO_MEMBER']).toContain(code)
      return code === undefined
    }
    if (await isConfirmed('set', key, 1)) {
      if (!deletes) this.#set.push(key)
      else if (await isConfirmed('delete', key)) this.#deleted.push(key)
    }
    await contested
  }

  get confirmed(): { sets: number; deletes: number } {
    return { sets: this.#set.length, deletes: this.#deleted.length }
  }
}

test.skipIf(whyNoNetwork() !== undefined).for(fixedSeeds(1))(
  'all copies of a presence and a map agree after partitions, a freeze, a kill and a join (seed %i; needs root)',
  { timeout: deadline(120_000) },
  async (seed, { skip }) => {
    using machines = meshHosts(HOSTS, skip)
    const play = new Play(machines, seed)
    const all = [...machines.hosts.keys()]
    await Promise.all(all.map(async (at) => await play.start(at)))
    await play.work(all)
    await expect.poll(() => play.problems(), AGREEING).toEqual([])
    for (const kind of shuffled(seeded(seed), FAULTS)) await play.fault(kind)
    await expect.poll(() => play.problems(), AGREEING).toEqual([])
    expect(Math.min(play.confirmed.sets, play.confirmed.deletes)).toBeGreaterThan(3)
    expect(await play.stop()).toEqual([0, 0, 0, 0])
  },
)

test.skipIf(whyNoNetwork() !== undefined)(
  'a root reads nothing before it has met its mesh, and then shares with one that only a relay reaches (needs root)',
  { timeout: deadline(90_000) },
  async ({ skip }) => {
    using machines = meshHosts(3, skip)
    const { network, hosts } = machines
    const hub = `${hosts[0]!.address}:4001`
    const start = async (at: number, options: Parameters<typeof startServer>[0]): Promise<Server> =>
      await startServer(
        { mesh: 'hosts', name: `h${at}`, profile: 'lan', ...options },
        { command: hosts[at]!.command, env: machines.env(hosts[at]!) },
      )
    const relay = await start(0, { keeps: false, listen: [hub] })
    const early = await start(1, { keeps: true, join: [hub] })
    await early.ask('add', 'ada')
    expect(await early.ask('set', 'beta', 1)).toEqual({})
    network.split([hosts[2]!], hosts.slice(0, 2))
    const late = await start(2, { keeps: true, join: [hub] })
    const first = late.ask('read')
    await late.ask('add', 'bob')
    network.heal()
    network.split([hosts[2]!], [hosts[1]!])
    expect(await first).toEqual({ result: { flags: ['beta=1'], online: ['ada=1', 'bob=1'] } })
    expect(await late.ask('delete', 'beta')).toEqual({})
    await expect.poll(() => early.ask('read'), AGREEING).toEqual({ result: { flags: [], online: ['ada=1', 'bob=1'] } })
    for (const { program } of [late, early, relay]) {
      program.endInput()
      await program.waitForExit(20_000)
    }
  },
)
