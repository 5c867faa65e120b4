// The situations in which a call can end: every combination of a way, a value, an event and a moment.
import { randomSource } from '../../../rpc/fixtures/random.ts'

const WAYS = ['portal', 'service', 'pool', 'guest'] as const
const VALUES = ['small', 'large', 'streamed'] as const
const EVENTS = ['cancel', 'timeout', 'drain', 'SIGTERM', 'kill', 'stray rejection', 'cut link'] as const
const MOMENTS = ['queued', 'argument in transit', 'running', 'result in transit'] as const

export interface Combination {
  readonly way: (typeof WAYS)[number]
  readonly value: (typeof VALUES)[number]
  readonly event: (typeof EVENTS)[number]
  readonly moment: (typeof MOMENTS)[number]
}

/** A combination with the details that a seed has drawn for it. */
export interface Scenario extends Combination {
  readonly seed: number
  /** Whom a drain or a signal hits: the actor that serves the call, or its root, which is also host and gateway. */
  readonly target: 'actor' | 'root'
  /** The second form of the event: a cancel by scope, a timeout by `failAfter`, or a drain by SIGTERM. */
  readonly isOtherForm: boolean
  /** Whether the calls go through `service()`. Guests use portals too. */
  readonly usesService: boolean
  readonly retries: boolean
  readonly streamsArgument: boolean
  /** The items of the argument and of the result, and the bytes of each. A plain value is one item. */
  readonly items: number
  readonly itemBytes: number
  /** Bytes of a value in transit that cross the link before it stalls. */
  readonly stallAfterBytes: number
  /** Milliseconds between the event and the end of the stall. */
  readonly stallMs: number
}

export function allCombinations(): Combination[] {
  return WAYS.flatMap((way) =>
    VALUES.flatMap((value) => EVENTS.flatMap((event) => MOMENTS.map((moment) => ({ way, value, event, moment })))),
  )
}

/** The fewest combinations that have each pair of choices, such as each event at each moment and in each way. */
export function pairwiseCombinations(): Combination[] {
  return EVENTS.flatMap((event, e) =>
    MOMENTS.map((moment, m) => ({
      way: WAYS[(e + m) % WAYS.length]!,
      value: VALUES[(2 * e + m) % VALUES.length]!,
      event,
      moment,
    })),
  )
}

/** Has each pair of a way and a value, each event twice, and each moment at least three times. */
export function sampleCombinations(seed: number): Combination[] {
  const random = randomSource(seed)
  const [first, turn] = [random.int(WAYS.length * VALUES.length * EVENTS.length), random.int(MOMENTS.length)]
  return Array.from({ length: 2 * EVENTS.length }, (_, i) => ({
    way: WAYS[(first + i) % WAYS.length]!,
    value: VALUES[(first + i) % VALUES.length]!,
    event: EVENTS[(first + i) % EVENTS.length]!,
    // It skips a step after each round of the ways, or each way would keep one moment.
    moment: MOMENTS[(turn + i + Math.floor(i / WAYS.length)) % MOMENTS.length]!,
  }))
}

/** The same seed and combination give the same scenario, in a sample and in the whole list. */
export function drawScenario(combination: Combination, seed: number): Scenario {
  const { way, value, event, moment } = combination
  const random = randomSource(1_000 * seed + allCombinations().map(titleOf).indexOf(titleOf(combination)))
  const [hitsRoot, isOtherForm, guestUsesService, retries, streamsArgument, hasLargeItems] = Array.from(
    { length: 6 },
    () => random.chance(0.5),
  ) as [boolean, boolean, boolean, boolean, boolean, boolean]
  const isStreamed = value === 'streamed'
  // A frame holds 1 MiB. Anything larger travels in pieces, on a stream of its own.
  const large = 1_200_000 + random.int(3_000_000)
  const [items, itemBytes] = isStreamed
    ? hasLargeItems
      ? [2, large]
      : [300, 8_000]
    : [1, value === 'small' ? 8_000 : large]
  return {
    ...combination,
    seed,
    target: hitsRoot && ['drain', 'SIGTERM', 'kill'].includes(event) ? 'root' : 'actor',
    isOtherForm,
    usesService: way === 'service' || (way === 'guest' && guestUsesService),
    retries: retries && !isStreamed,
    streamsArgument: isStreamed && (streamsArgument || moment === 'argument in transit'),
    items,
    itemBytes,
    stallAfterBytes: value === 'small' ? 0 : random.int(0.9 * items * itemBytes),
    stallMs: random.int(400),
  }
}

export function titleOf({ way, value, event, moment }: Combination): string {
  return `${way}, ${value}, ${event}, ${moment}`
}
