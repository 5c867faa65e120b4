import { createHash } from 'node:crypto'
import { GreenroomError } from '../../node/errors/errors.ts'
import * as v from '../../node/input/shapes.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { MAX_BANS, openBan, type SignedBan } from '../records/ban.ts'
import type { Ledger } from './ledger.ts'
import { openRotation, type Rotation, type SignedRotation } from './rotation.ts'

const LAYOUT = 1
const anyBytes = v.bytes(0, Infinity)

/** Enough of a ledger to detect a difference. */
export interface LedgerSummary {
  readonly rotation: Pick<Rotation, 'epoch' | 'at' | 'by'> | undefined
  /** SHA-256 over all ban entries. */
  readonly bans: Uint8Array
}

/** The entries that one root sends to another. */
export interface LedgerUpdate {
  readonly rotation: SignedRotation | undefined
  readonly bans: readonly SignedBan[]
}

export function summaryOf(ledger: Ledger): LedgerSummary {
  const hash = createHash('sha256')
  for (const signature of ledger.banEntries
    .map((entry) => Buffer.from(entry.signature))
    .sort((a, b) => Buffer.compare(a, b)))
    hash.update(signature)
  return { rotation: ledger.rotation?.rotation, bans: new Uint8Array(hash.digest()) }
}

export function encodeSummary({ rotation, bans }: LedgerSummary): Uint8Array {
  return encode([LAYOUT, rotation === undefined ? null : [rotation.epoch, rotation.at, rotation.by.id], bans]).slice()
}

const summary = v.exactTuple({
  layout: v.oneOf(LAYOUT),
  rotation: v.nullAsUndefined(v.tuple({ epoch: v.number, at: v.number, id: v.string })),
  bans: v.bytes(32),
})

/** @throws GreenroomError `BAD_LEDGER` */
export function readSummary(bytes: Uint8Array): LedgerSummary {
  const { rotation, bans } = v.read(summary, decode(bytes), bad)
  return { rotation: rotation && { epoch: rotation.epoch, at: rotation.at, by: { id: rotation.id, name: '' } }, bans }
}

const response = v.exactTuple({ summary: anyBytes, update: v.unchecked() })

/** Reads the answer to a summary. Pass its update to {@link unpackUpdate}. @throws GreenroomError `BAD_LEDGER` */
export function readResponse(bytes: Uint8Array): { readonly summary: LedgerSummary; readonly update: unknown } {
  const read = v.read(response, decode(bytes), bad)
  return { summary: readSummary(read.summary), update: read.update }
}

export function packUpdate({ rotation, bans }: LedgerUpdate): unknown[] {
  const told = rotation === undefined ? null : [rotation.bytes, rotation.signature, rotation.mac]
  return [told, bans.map(({ bytes, signature }) => [bytes, signature])]
}

const update = v.exactTuple({
  rotation: v.nullAsUndefined(v.exactTuple({ bytes: anyBytes, signature: anyBytes, mac: anyBytes })),
  bans: v.list(v.exactTuple({ bytes: anyBytes, signature: anyBytes }), MAX_BANS),
})

/** @throws GreenroomError `BAD_LEDGER`, `BAD_BAN`, `BAD_ROTATION` */
export function unpackUpdate(value: unknown, mesh: string, now: number): LedgerUpdate {
  const { rotation, bans } = v.read(update, value, bad)
  return {
    rotation: rotation && openRotation(rotation.bytes, rotation.signature, rotation.mac, mesh, now),
    bans: bans.map(({ bytes, signature }) => openBan(bytes, signature, mesh)),
  }
}

function bad(why: string): GreenroomError {
  return new GreenroomError('BAD_LEDGER', `invalid ledger message: ${why}`)
}
