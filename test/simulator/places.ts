import { between, pick } from './rng.ts'
import type { Rng } from './rng.ts'

/**
 * How the machines of a mesh find each other.
 *
 * - `machine`: all roots run on one machine.
 * - `invitation`: the first machine has founded the mesh, and has invited the others.
 * - `host`: the option `join` of all has the address of the first machine.
 * - `list`: it has the addresses of the first few.
 * - `dns`: it has a name that lists every machine with a port. Those are pods, which can be deleted.
 * - `alias`: it has a name that lists only the first machine. No seed chooses this way.
 */
export const DRAWN_JOININGS = ['machine', 'invitation', 'host', 'list', 'dns'] as const
export const JOININGS = [...DRAWN_JOININGS, 'alias'] as const
export type Joining = (typeof JOININGS)[number]

export interface PlaceOptions {
  /** Default `invitation`. */
  readonly joining?: Joining | undefined
  /** The addresses in the `join` of a `list`; default 3. */
  readonly listed?: number | undefined
  /** By how much some wall clocks are wrong. Their rates then differ too. Default: all are right. */
  readonly skew?: 'slightly' | 'hours' | undefined
}

/** The name that lists the pods. It is never looked up in the real DNS. */
export const MESH_NAME = '/dns/mesh.invalid/tcp/4001'

/** A machine. Its clocks are wrong in their own way. */
export interface Place {
  readonly name: string
  /** Its number in the order of creation, from 0. */
  readonly index: number
  /** What its wall clock is wrong by, in milliseconds. */
  offset: number
  /** How fast its clocks run: 1 is right. */
  readonly rate: number
  /** Its well-known port, on which one root at a time listens. */
  readonly address: string
  /** Whether the option `join` leads to that port. */
  readonly isNamed: boolean
  readonly isInvited: boolean
  readonly createdAt: number
  /** Whether it is a pod that gets no further process, and when the last one ended. */
  isDeleted: boolean
  goneAt: number
  /** The age of its answers from DNS, as a share of the greatest; random for each when undefined. */
  dnsAge: number | undefined
  /** Whether the machine is there at all: one without power refuses nothing, it is silent. */
  up: boolean
  /** Until when its processor is busy with handshakes, in virtual time. */
  busyUntil: number
  /** What it keeps beside its seat: whether it has met another machine, and the highest term offset seen. */
  hasMet: boolean
  keptOffset: number
}

/** The machines, by name. */
export class Places {
  readonly joining: Joining
  /** The option `join` of every machine. */
  readonly join: readonly string[]
  readonly #rng: Rng
  readonly #skew: PlaceOptions['skew']
  readonly #places = new Map<string, Place>()

  constructor(rng: Rng, { joining = 'invitation', listed = 3, skew }: PlaceOptions) {
    this.joining = joining
    this.#rng = rng
    this.#skew = skew
    const hosts = { machine: 0, invitation: 0, dns: 0, alias: 0, host: 1, list: listed }[joining]
    const isName = joining === 'dns' || joining === 'alias'
    this.join = isName ? [MESH_NAME] : Array.from({ length: hosts }, (_, index) => addressAt(index))
  }

  get all(): Place[] {
    return [...this.#places.values()]
  }

  /** The machine with this name, which is made if it is new. One without a port is no pod. */
  get(name: string, now: number, hasPort = true): Place {
    const key = this.joining === 'machine' ? 'the machine' : name
    return this.#places.getOrInsertComputed(key, () => {
      const index = this.#places.size
      const address = addressAt(index)
      const isListed = this.joining === 'alias' ? index === 0 : this.join.includes(address)
      return {
        name: key,
        index,
        ...this.#drawSkew(),
        address,
        isNamed: this.joining === 'dns' ? hasPort : isListed,
        isInvited: this.joining === 'invitation' && index > 0,
        createdAt: now,
        isDeleted: false,
        goneAt: Infinity,
        dnsAge: this.joining === 'dns' ? pick(this.#rng, [0, 1, undefined, undefined]) : undefined,
        up: true,
        busyUntil: 0,
        hasMet: false,
        keptOffset: 0,
      }
    })
  }

  /** The addresses that the mesh's name had at a time. */
  listedAt(time: number): string[] {
    const pods = this.all.filter(({ isNamed, createdAt, goneAt }) => isNamed && createdAt <= time && time < goneAt)
    return pods.map(({ address }) => address)
  }

  /** Wall clocks are off by hours on some machines; quartz is off by some 100 parts in a million at worst. */
  #drawSkew(): Pick<Place, 'offset' | 'rate'> {
    if (this.#skew === undefined) return { offset: 0, rate: 1 }
    const hour = this.#skew === 'hours' ? 3_600_000 : 0
    const offset = pick(this.#rng, [0, 0, 0, 5, -500, 2 * hour, -30 * hour]) ?? 0
    return { offset, rate: 1 + between(this.#rng, -2e-4, 2e-4) }
  }
}

function addressAt(index: number): string {
  return `/sim/host${index}`
}
