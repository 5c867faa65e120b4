// Random faults of a fleet's hosts and network. The two kinds overlap.
import { setTimeout as delay } from 'node:timers/promises'
import { between, pick, type Rng, seeded, shuffled, wholeBetween } from '../../../simulator/rng.ts'
import { deck } from './deck.ts'
import type { Fleet } from './fleet.ts'

/** The longest faults last until a host is declared dead, and a spare has replaced it. */
const FAULT_MS = [2_000, 30_000] as const
/** The longest pauses let a whole rollout pass. */
const PAUSE_MS = [0, 25_000] as const
const HOST_FAULTS = ['kill a host', 'kill two hosts', 'reboot a host', 'kill a root', 'cut the power'] as const

export class Faults {
  readonly happened: string[] = []
  readonly #fleet: Fleet
  readonly #seeds: Rng
  readonly #draw: () => (typeof HOST_FAULTS)[number]

  constructor(fleet: Fleet, seed: number) {
    this.#fleet = fleet
    this.#seeds = seeded(seed)
    this.#draw = deck(this.#fork(), HOST_FAULTS)
  }

  /**
   * Injects faults until the work has ended, and then mends them. One host is lost for good, and a new one joins.
   * The loss comes first, because later a host may have the only copy of a release, or be alone to know of a command.
   */
  async during(work: Promise<unknown>, newHost: string): Promise<void> {
    const wait = async (ms: number): Promise<boolean> => await Promise.race([work.then(() => false), delay(ms, true)])
    const lost = pick(this.#seeds, this.#fleet.hosts('web'))!
    await this.#fleet.kill(lost)
    this.#fleet.remove(lost)
    await Promise.all([this.#disturbHosts(this.#fork(), wait, newHost), this.#disturbNetwork(this.#fork(), wait)])
  }

  async #disturbHosts(random: Rng, wait: Wait, newHost: string): Promise<void> {
    const faultsBeforeJoin = wholeBetween(random, 0, 1)
    for (let i = 0; i < faultsBeforeJoin; i++) await this.#takeHostsDown(random, wait)
    await wait(between(random, ...PAUSE_MS) / 2)
    await this.#fleet.add(newHost)
    this.happened.push('replace a host')
    while (await wait(between(random, ...PAUSE_MS))) await this.#takeHostsDown(random, wait)
  }

  async #takeHostsDown(random: Rng, wait: Wait): Promise<void> {
    const fleet = this.#fleet
    const fault = this.#draw()
    const some = shuffled(random, fleet.hosts('web')).slice(0, fault === 'kill two hosts' ? 2 : 1)
    const restart = async (host: string): Promise<void> => {
      const downMs = between(random, ...FAULT_MS)
      if (fault === 'reboot a host') await fleet.stop(host)
      else if (fault === 'kill a root') await fleet.stop(host, 'SIGKILL')
      else await fleet.kill(host)
      await wait(fault === 'cut the power' ? downMs / 3 : downMs)
      await fleet.boot(host)
    }
    await Promise.all((fault === 'cut the power' ? fleet.hosts() : some).map(restart))
    this.happened.push(fault)
  }

  /** A host that joins during a partition reaches both sides. */
  async #disturbNetwork(random: Rng, wait: Wait): Promise<void> {
    const fleet = this.#fleet
    const { network } = fleet.machines
    while (await wait(between(random, ...PAUSE_MS))) {
      const names = shuffled(random, [...fleet.hosts(), 'laptop', 'client'])
      const machines = names.map((name) => fleet.machine(name))
      const size = wholeBetween(random, 1, 3)
      fleet.note(`a partition cuts off ${names.slice(0, size).join(', ')}`)
      network.split(machines.slice(0, size), machines.slice(size))
      await wait(between(random, ...FAULT_MS))
      fleet.note('the partition heals')
      network.heal()
      this.happened.push('partition')
    }
  }

  /** Each loop has its own generator, so that its timing does not change what the others draw. */
  #fork(): Rng {
    return seeded(wholeBetween(this.#seeds, 0, 2 ** 31))
  }
}

/** Waits that long, or else returns false as soon as the work has ended. */
type Wait = (ms: number) => Promise<boolean>
