import { GreenroomError } from '../../../node/errors/errors.ts'
import * as v from '../../../node/input/shapes.ts'
import { isProfileName } from '../../records/profile.ts'
import type { ActorRecord, SignedRecord } from '../../records/record.ts'
import { LEVELS, SPAN } from '../registry/buckets.ts'
import type { Digest, Fact } from '../registry/fact.ts'
import { coreLimits } from '../registry/limits.ts'
import type { Ack, Message, Probe } from './messages.ts'
import { MAX_ELECTORS } from './quorum.ts'
import { MAX_FOUNDERS, maybe, rollShape, seatId } from './roll-shape.ts'
import { MAX_TERM_OFFSET } from './term-offset.ts'
import type { LeaderClaim } from './token.ts'

const CLAIMS_IN_RENEWAL = coreLimits.claimsPerActor + coreLimits.setClaimsPerActor

/** A message that was refused, with the field and the reason; `code` is `BAD_MESSAGE`. */
export class BadMessage extends GreenroomError {
  constructor(message: string) {
    super('BAD_MESSAGE', `bad discovery message: ${message}`)
  }
}

/**
 * Validates a decoded value as a message. Unknown fields are ignored. One invalid record invalidates the whole message,
 * because correct peers send none.
 *
 * @param open verifies a signed record, and throws if it is invalid
 * @throws BadMessage when the value is not a valid message
 */
export function parseMessage(value: unknown, open: (signed: SignedRecord) => ActorRecord): Message {
  const reading = readMessage(value, open)
  for (;;) {
    const step = reading.next()
    if (step.done === true) return step.value
  }
}

/** Like `parseMessage`, but yields between records, which take about 0.1 ms each to verify. */
export function* readMessage(
  value: unknown,
  open: (signed: SignedRecord) => ActorRecord,
): Generator<undefined, Message> {
  const probe = readProbe(value)
  if (probe !== undefined) return probe
  const fail = (why: string): BadMessage => new BadMessage(why)
  const read = { ...v.read(message, value, fail), ...v.read(withOffset, value, fail) }
  if (read.type !== 'facts' && read.type !== 'state') return read
  const facts: Fact[] = []
  for (const one of read.facts) {
    if (facts.length > 0) yield
    facts.push(openFact(one, open))
  }
  return { ...read, facts }
}

/** Three of four messages are probes and acks, so valid ones skip the slower shapes. Undefined for any other value. */
function readProbe(value: unknown): Probe | Ack | undefined {
  const { type, seq, digest } = (value ?? {}) as Record<string, unknown>
  if ((type !== 'probe' && type !== 'ack') || !Array.isArray(digest)) return undefined
  const [count, first, second] = digest as unknown[]
  if (!isCount(seq) || !isCount(count) || !isCount(first) || !isCount(second)) return undefined
  return { type, seq, digest: { count, sums: [first, second] } }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function openFact(read: v.Infer<typeof fact>, open: (signed: SignedRecord) => ActorRecord): Fact {
  if (read.kind === 'record') {
    const signed = { bytes: read.bytes, signature: read.signature }
    return { kind: 'record', known: { record: open(signed), signed } }
  }
  const { peerId, inc, rev, by, age } = read
  if (read.kind === 'suspect') return { kind: 'suspect', accusation: { peerId, inc, rev, by, age } }
  return { kind: 'end', end: { peerId, inc, rev, state: read.state, by, age } }
}

const MAX_ID_CHARACTERS = 128

const { boolean, count } = v
const peerId = v.text(1, MAX_ID_CHARACTERS)
const age = v.map(count, (ms) => Math.min(ms, coreLimits.age))
const anyBytes = v.copiedBytes(0, Infinity)

const tokenFields = { term: count, inc: count, peerId }
const token = v.tuple(tokenFields)
const offset = v.integer(0, MAX_TERM_OFFSET)
const withOffset = v.object({ offset: v.optional(offset) })
const fence = v.tuple({ ...tokenFields, serial: count, offset })
const electorate = v.optional(v.nullAsUndefined(v.text(1, MAX_ID_CHARACTERS)))

const claim = v.nullish(
  v.map(v.tuple({ ...tokenFields, held: boolean, electorate }), ({ held, electorate, ...token }): LeaderClaim => {
    return { token, held, electorate }
  }),
  null,
)

const version = { peerId, inc: count, rev: count }
const fact = v.variant('kind', [
  v.tuple({ kind: v.oneOf('record'), bytes: anyBytes, signature: anyBytes }),
  v.tuple({ kind: v.oneOf('suspect'), ...version, by: peerId, age }),
  v.tuple({ kind: v.oneOf('end'), ...version, state: v.oneOf('dead', 'left'), by: peerId, age }),
])
const facts = v.list(fact, coreLimits.pageFacts)
const digest = v.map(v.tuple({ count, first: count, second: count }), ({ count, first, second }): Digest => ({
  count,
  sums: [first, second],
}))

const buckets = v.pipe(
  v.object({
    type: v.oneOf('buckets'),
    level: v.integer(LEVELS.least, LEVELS.most),
    position: v.integer(0, SPAN - 1),
    sums: anyBytes,
    digest,
    claim,
  }),
  v.check(
    ({ level, position, sums }) => sums.length === (2 ** level - Math.floor((position * 2 ** level) / SPAN)) * 8,
    'does not have one sum for each bucket from its position on',
  ),
)
const differs = v.pipe(
  anyBytes,
  v.check(({ length }) => {
    const level = Math.log2(length * 8)
    return length === 0 || (Number.isInteger(level) && level >= LEVELS.least && level <= LEVELS.most)
  }, 'does not have one bit for each bucket of a level'),
)

const name = v.text(1, coreLimits.claimName)
const profile = v.matching('a profile', isProfileName)
const renewal = { actor: peerId, life: count, round: count, profile }
const fenceObject = v.object({ ...tokenFields, serial: count, offset })
const voteRequest = maybe(v.object({ fence: fenceObject, at: count, profile }))
const replicas = v.integer(1, coreLimits.replicas)
const replica = maybe(v.object({ replicas, asks: voteRequest, backs: voteRequest }))
const want = v.tuple({ id: count, name, fence: maybe(fence), waited: age, replica })
const tally = v.object({
  id: count,
  replicas,
  callers: count,
  asks: voteRequest,
  backedAt: maybe(count),
  released: maybe(fenceObject),
  differs: maybe(v.object({ actor: peerId, replicas: maybe(replicas) })),
})
const grant = v.tuple({ actor: peerId, life: count, id: count, name, fence, round: count, replica })
const answer = v.variant('outcome', [
  v.tuple({ id: count, outcome: v.oneOf('held'), fence }),
  v.tuple({ id: count, outcome: v.oneOf('waits', 'lost'), holder: v.nullable(peerId) }),
  v.tuple({ id: count, outcome: v.oneOf('full'), limit: v.oneOf('claims', 'claimLine') }),
])
const names = v.nullable(v.list(seatId, MAX_ELECTORS))
const roll = maybe(rollShape)
const rollVersion = maybe(v.object({ term: count, serial: count }))
const rollNews = { roll, closed: maybe(v.list(v.object({ id: seatId, ago: count }), MAX_FOUNDERS)) }
const flag = maybe(boolean)
const ballot = { term: count, round: maybe(count), electorate, claim }

const joining = v.matching('a count or false', (value): value is number | false => value === false || isCount(value))

const message = v.variant('type', [
  // The registry.
  v.object({ type: v.oneOf('facts'), facts, claim, joining: v.optional(joining), ...rollNews, isDismissed: flag }),
  v.object({ type: v.oneOf('sync'), digest, claim, knows: rollVersion }),
  buckets,
  v.object({
    type: v.oneOf('state'),
    facts,
    claim,
    digest,
    more: boolean,
    answer: boolean,
    until: v.integer(0, SPAN),
    differs,
  }),
  // The failure detector.
  v.object({ type: v.oneOf('probe', 'ack'), seq: count, digest }),
  v.object({ type: v.oneOf('probeRequest'), seq: count, target: peerId }),
  v.object({ type: v.oneOf('nack'), seq: count }),
  // The election.
  v.object({
    type: v.oneOf('prevote', 'vote'),
    ...ballot,
    inc: count,
    roll,
    founders: maybe(v.list(seatId, MAX_FOUNDERS)),
  }),
  v.object({
    type: v.oneOf('prevoted', 'voted'),
    ...ballot,
    ...rollNews,
    granted: boolean,
    seen: count,
    seat: maybe(seatId),
    isWriting: flag,
    vouches: flag,
  }),
  v.object({ type: v.oneOf('beat'), token, beat: count, electorate, roll }),
  v.object({
    type: v.oneOf('beaten'),
    token,
    beat: count,
    seat: maybe(seatId),
    stored: rollVersion,
    voted: maybe(count),
  }),
  v.object({ type: v.oneOf('release'), term: count, electorate }),
  v.object({ type: v.oneOf('handover'), token, electorate }),
  v.object({ type: v.oneOf('rollcall', 'roll'), inc: count, roll: names, settled: boolean, term: count, electorate }),
  // Claims.
  v.object({ type: v.oneOf('claims'), ...renewal, wants: v.list(want, CLAIMS_IN_RENEWAL) }),
  v.object({
    type: v.oneOf('granted'),
    ...renewal,
    arbiter: token,
    answers: v.list(answer, CLAIMS_IN_RENEWAL),
    tallies: v.optional(v.list(tally, coreLimits.claimsPerActor)),
  }),
  v.object({
    type: v.oneOf('books'),
    token,
    grants: v.list(grant, coreLimits.handedClaims),
    released: v.list(fenceObject, coreLimits.releases),
    openIn: maybe(age),
    clearIn: maybe(age),
  }),
])
