// The steps that a settled mesh goes through, with their rows and targets.
import { setTimeout as delay } from 'node:timers/promises'
import { type Cost, costOf, type EventCost } from '../../test/hosts/support/counted/cost.ts'
import { crash, losePower } from '../../test/hosts/support/counted/events.ts'
import type { CountedMesh } from '../../test/hosts/support/counted/mesh.ts'
import { NO_WORSE, type Row, type Target } from './table.ts'

/** Members that join, and that change a tag. The rows show the mean for one. */
export const JOINS = 3
const CHANGES = 8
/** Milliseconds between two changes, so that each is a message of its own. */
const CHANGE_PERIOD_MS = 700
/** Milliseconds that are counted after a join, a change or a broadcast. Serf repeats a message for about as long. */
const AFTER_MS = 5_000
/** Milliseconds over which the redials of dead members are counted. */
const REDIALS_MS = 20_000
/** Single crashes. The rows show their median, because one costs little more than the noise of the rest. */
const CRASHES = 3

export interface Step {
  readonly title: string
  /** The members that it kills each time. */
  readonly kills?: number
  /** How often it is played; default once. */
  readonly times?: number
  /** Whether its figures include the cost of rest. */
  readonly isGross?: boolean
  play(mesh: CountedMesh): Promise<EventCost>
  readonly rows: readonly Row[]
}

/** Returns a function that makes this row, with a target or without. */
function row<T = Cost>(name: string, read: (cost: T) => number): (target?: Target) => Row<T> {
  return (target) => ({ name, read, target })
}

const known = row<EventCost>('until all know (s)', ({ seconds }) => seconds)
const cpu = row('CPU (ms)', ({ cpuMs }) => cpuMs)
const bytes = row('sent (kB)', (cost) => cost.bytes / 1_000)
export const dials = row('dials', (cost) => cost.dials)
export const handshakes = row('handshakes', (cost) => cost.handshakes)
export const gossip = row('gossip messages', (cost) => cost.gossip)

// The ratios below 1 are gains over 0.8.0. They become `NO_WORSE` when that is no longer the last release.
export const STEPS = {
  join: {
    title: 'a join',
    play: (mesh) => costOf(mesh, () => joinInTurn(mesh), AFTER_MS),
    rows: meanOf(JOINS, [known(), cpu(), bytes(), handshakes(), gossip()]),
  },
  gossip: {
    title: 'one gossip message',
    play: (mesh) => costOf(mesh, () => changeTags(mesh), AFTER_MS),
    rows: meanOf(CHANGES, [cpu(NO_WORSE), bytes(NO_WORSE)]),
  },
  crash: {
    title: 'a crash',
    kills: 1,
    times: CRASHES,
    play: (mesh) => crash(mesh, 1),
    rows: [known(), cpu(NO_WORSE), dials({ ratio: 0.4 }), handshakes(), gossip()],
  },
  five: {
    title: 'five crashes',
    kills: 5,
    play: (mesh) => crash(mesh, 5),
    rows: [known(), cpu(NO_WORSE), dials({ ratio: 0.45 }), handshakes(), gossip()],
  },
  after: {
    title: `the ${REDIALS_MS / 1_000} s after these deaths`,
    isGross: true,
    play: (mesh) => costOf(mesh, () => delay(REDIALS_MS)),
    rows: [dials({ ratio: 0.25 })],
  },
  ten: {
    title: 'ten crashes',
    kills: 10,
    play: (mesh) => crash(mesh, 10),
    rows: [known({ ratio: 0.3 }), cpu(), dials(), handshakes(), gossip()],
  },
  power: {
    title: 'a host loses power',
    kills: 1,
    play: losePower,
    rows: [known(), cpu(), dials(), handshakes(NO_WORSE), gossip()],
  },
  broadcast: { title: 'a first broadcast', play: firstBroadcast, rows: [known(), cpu(), bytes(), handshakes()] },
} satisfies Record<string, Step>

function meanOf(count: number, rows: readonly Row[]): Row[] {
  return rows.map((one) => ({ ...one, read: (cost) => one.read(cost) / count }))
}

async function joinInTurn(mesh: CountedMesh): Promise<void> {
  for (let joined = 0; joined < JOINS; joined++) await mesh.add(1)
}

async function changeTags(mesh: CountedMesh): Promise<void> {
  for (let change = 0; change < CHANGES; change++) {
    await mesh.members[change % mesh.members.length]!.setTag(crypto.randomUUID().slice(0, 8))
    await delay(CHANGE_PERIOD_MS)
  }
}

/** The seed has the most connections, so the youngest member publishes. */
async function firstBroadcast(mesh: CountedMesh): Promise<EventCost> {
  await mesh.each((member) => member.subscribe('news'))
  await delay(AFTER_MS)
  const broadcast = async (): Promise<void> => {
    await Promise.all([mesh.members.at(-1)!.publish('news'), mesh.each((member) => member.untilReceived(1))])
  }
  return await costOf(mesh, broadcast, AFTER_MS)
}
