// A mesh whose members each run in a network namespace, so that the kernel counts their dials and bytes.
import { within } from '../../../support/within.ts'
import { type Host, makeNetwork, type Network } from '../network.ts'

/** Milliseconds in which all members must learn of a change. */
const AGREE_MS = 5 * 60_000

/** A root, or the agent of another system. */
export interface Member {
  readonly name: string
  readonly host: Host
  readonly pid: number
  /** Sends SIGKILL at once, and resolves when the process has ended. */
  kill(): Promise<void>
  /** Waits until it lists exactly these members. */
  untilMembers(names: readonly string[]): Promise<void>
  /** The members that it has ever declared dead. */
  removed(): Promise<string[]>
  /** The gossip messages that it has written itself, or NaN if it does not count them. */
  gossipSent(): Promise<number>
  setTag(tag: string): Promise<void>
  subscribe(topic: string): Promise<void>
  publish(topic: string): Promise<void>
  /** Waits until it has received this many messages, over all topics. */
  untilReceived(count: number): Promise<void>
}

/** Starts a member on a host. The first one has no seed. */
export type StartMember<M extends Member> = (host: Host, seed: Host | undefined) => Promise<M>

/** It needs root on Linux. */
export class CountedMesh<M extends Member = Member> implements AsyncDisposable {
  /** The living members, the oldest first. */
  members: M[] = []
  readonly #network: Network
  readonly #startMember: StartMember<M>
  readonly #wronglyRemoved = new Set<string>()
  #started = 0

  /** Makes the hosts, but starts no member. */
  constructor(hosts: number, startMember: StartMember<M>) {
    this.#network = makeNetwork(hosts)
    this.#startMember = startMember
  }

  /** Starts members one after another, with the first as their seed, and waits until each lists all. */
  async add(count: number): Promise<void> {
    for (let added = 0; added < count; added++) {
      const host = this.#network.hosts[this.#started++]!
      this.members.push(await this.#startMember(host, this.members[0]?.host))
    }
    await this.#untilAgreed()
  }

  /** Kills the youngest members at once, and waits until all others know. */
  async kill(count: number): Promise<void> {
    const doomed = this.members.splice(-count)
    await Promise.all([this.#untilAgreed(), ...doomed.map((member) => member.kill())])
  }

  /** Drops all packets to and from the youngest member's host. */
  isolateYoungest(): void {
    const hosts = this.members.map(({ host }) => host)
    this.#network.split(hosts.slice(-1), hosts.slice(0, -1))
  }

  async each<T>(ask: (member: M) => Promise<T>): Promise<T[]> {
    return await Promise.all(this.members.map(ask))
  }

  /** The members that were declared dead while they lived. Call it before each kill too, which hides earlier verdicts. */
  async wronglyRemoved(): Promise<string[]> {
    const removed = new Set((await this.each((member) => member.removed())).flat())
    for (const { name } of this.members) if (removed.has(name)) this.#wronglyRemoved.add(name)
    return [...this.#wronglyRemoved]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.each((member) => member.kill())
    this.#network[Symbol.dispose]()
  }

  async #untilAgreed(): Promise<void> {
    const names = this.members.map(({ name }) => name)
    const listed = this.each((member) => member.untilMembers(names))
    await within('each member lists exactly the living', listed, AGREE_MS)
  }
}
