import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { decodeText } from '../../node/input/decode-text.ts'
import { areaLog } from '../../node/actor/log.ts'
import { shortageOf } from '../../node/system/shortage.ts'
import { type SignedBan, openBan } from '../records/ban.ts'
import { type FormerSecret, Ledger, type LedgerContent, MAX_FORMER_SECRETS, type Sighting } from './ledger.ts'
import { readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'
import { MAX_ROSTER, openRotation, type SignedRotation } from './rotation.ts'

/** The ledger file. @limit Membership */
export const MAX_LEDGER_FILE_BYTES: number = 12 * 1024 * 1024
const VERSION = 1

/** Reads the ledger of a mesh; undefined when there is none. @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE` */
export async function readLedger(path: string, mesh: string): Promise<Ledger | undefined> {
  const bytes = await readPrivateFile(path, MAX_LEDGER_FILE_BYTES, { holdsMeshSecret: true })
  if (bytes === undefined) return undefined
  try {
    return new Ledger(mesh, contentOf(JSON.parse(decodeText(bytes, path)), mesh))
  } catch (cause) {
    throw new GreenroomError(
      'RENDEZVOUS_UNUSABLE',
      `${path} cannot be read (${describeError(cause)}): it holds the secrets and bans of mesh '${mesh}', so restore it from a backup, or move it aside to learn the bans again from other members`,
      { cause },
    )
  }
}

/** Merges changes saved by other local programs, then saves the ledger. Returns whether there were any. */
export async function saveLedger(path: string, ledger: Ledger): Promise<boolean> {
  const there = await readLedger(path, ledger.mesh).catch((error: unknown) => {
    // The file is sound, and may hold bans that this process lacks.
    if (shortageOf(error) !== undefined) throw error
    areaLog('discovery').warn(`overwriting an unreadable ledger: ${describeError(error)}`)
    return undefined
  })
  const news = there !== undefined && mergeLedger(ledger, there)
  await replacePrivateFile(path, JSON.stringify(textOf(ledger.content)))
  return news
}

/** Adds the bans and the rotation of a stored ledger. Returns whether anything was new. */
export function mergeLedger(ledger: Ledger, there: Ledger): boolean {
  let news = false
  for (const entry of there.banEntries) if (ledger.mergeBan(entry)) news = true
  if (there.rotation !== undefined) {
    const { rotation } = there
    // A file in this user's private directory is trusted.
    const merged = ledger.mergeRotation(rotation, { id: rotation.rotation.by.id, hasNewest: true }, Date.now(), true)
    if (merged === 'taken' || ledger.follow(there, Date.now())) news = true
  }
  return news
}

function textOf({ secret, former, rotation, bans, known }: LedgerContent): unknown {
  return {
    version: VERSION,
    secret: text(secret),
    former: former.map((one) => ({ ...one, secret: text(one.secret) })),
    rotation:
      rotation === undefined
        ? null
        : { bytes: text(rotation.bytes), signature: text(rotation.signature), mac: text(rotation.mac) },
    bans: bans.map(({ bytes, signature }) => ({ bytes: text(bytes), signature: text(signature) })),
    known: Object.fromEntries(known),
  }
}

type Fields = Readonly<Record<string, unknown>>

function contentOf(value: unknown, mesh: string): LedgerContent {
  const { version, secret, former, rotation, bans, known } = fieldsOf(value)
  if (version !== VERSION) throw new Error(`it has version ${String(version)}`)
  const read: SignedRotation | undefined = rotation === null ? undefined : readRotation(fieldsOf(rotation), mesh)
  return {
    secret: bytesIn(secret),
    former: listOf(former).slice(0, MAX_FORMER_SECRETS).map(readFormer),
    rotation: read,
    bans: listOf(bans).map((one) => readBan(fieldsOf(one), mesh)),
    known: new Map(
      Object.entries(fieldsOf(known))
        .map(([peer, seen]) => [peer, readSighting(seen)] as const)
        .sort(([, a], [, b]) => a.last - b.last)
        .slice(-MAX_ROSTER),
    ),
  }
}

function readFormer(value: unknown): FormerSecret {
  const { secret, replacedAt, until } = fieldsOf(value)
  return { secret: bytesIn(secret), replacedAt: numberIn(replacedAt), until: numberIn(until) }
}

/** Earlier versions stored only the time last seen. */
function readSighting(value: unknown): Sighting {
  if (typeof value === 'number') return { since: numberIn(value), last: numberIn(value) }
  const { since, last, name } = fieldsOf(value)
  return { since: numberIn(since), last: numberIn(last), ...(typeof name === 'string' ? { name } : {}) }
}

function readRotation({ bytes, signature, mac }: Fields, mesh: string): SignedRotation {
  return openRotation(bytesIn(bytes), bytesIn(signature), bytesIn(mac), mesh, Infinity)
}

function readBan({ bytes, signature }: Fields, mesh: string): SignedBan {
  return openBan(bytesIn(bytes), bytesIn(signature), mesh)
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64url')
}

function bytesIn(value: unknown): Uint8Array {
  if (typeof value !== 'string') throw new Error('bytes are missing')
  return new Uint8Array(Buffer.from(value, 'base64url'))
}

function numberIn(value: unknown): number {
  if (typeof value !== 'number' || !Number.isFinite(value)) throw new Error('a number is missing')
  return value
}

function listOf(value: unknown): unknown[] {
  if (!Array.isArray(value)) throw new Error('a list is missing')
  return value
}

function fieldsOf(value: unknown): Fields {
  if (typeof value !== 'object' || value === null) throw new Error('a part is missing')
  return value as Fields
}
