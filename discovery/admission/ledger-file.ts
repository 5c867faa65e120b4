import { statSync } from 'node:fs'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { decodeUtf8 } from '../../node/input/decode-utf8.ts'
import { areaLog } from '../../node/actor/log.ts'
import { shortageOf } from '../../node/system/shortage.ts'
import { openBan } from '../records/ban.ts'
import { Ledger, type LedgerContent, MAX_FORMER_SECRETS, type Sighting } from './ledger.ts'
import { readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'
import * as v from '../../node/input/shapes.ts'
import { MAX_ROSTER, openRotation } from './rotation.ts'

/** The ledger file, which holds a mesh's bans and rotations. @limit Internal */
const MAX_LEDGER_FILE_BYTES: number = 12 * 1024 * 1024
const VERSION = 1
/** Attempts to save a ledger that other programs keep changing. The last one overwrites. @limit Internal */
const SAVE_ATTEMPTS = 20

/** Reads the ledger of a mesh; undefined when there is none. @throws GreenroomError `RENDEZVOUS_UNSAFE`, `RENDEZVOUS_UNUSABLE` */
export async function readLedger(path: string, mesh: string): Promise<Ledger | undefined> {
  const bytes = await readPrivateFile(path, MAX_LEDGER_FILE_BYTES, { holdsMeshSecret: true })
  if (bytes === undefined) return undefined
  try {
    return new Ledger(mesh, contentOf(JSON.parse(decodeUtf8(bytes, path)), mesh))
  } catch (cause) {
    throw new GreenroomError(
      'RENDEZVOUS_UNUSABLE',
      `${path} cannot be read (${describeError(cause)}): it holds the secrets and bans of mesh '${mesh}', so restore it from a backup, or move it aside to learn the bans again from other members`,
      { cause },
    )
  }
}

/** Merges changes saved by other local programs, then saves the ledger. */
export async function saveLedger(path: string, ledger: Ledger, attempts: number = SAVE_ATTEMPTS): Promise<void> {
  const version = versionOf(path)
  const there = await readLedger(path, ledger.mesh).catch((error: unknown) => {
    // The file is sound, and may hold bans that this process lacks.
    if (shortageOf(error) !== undefined) throw error
    areaLog('discovery').warn(`overwriting an unreadable ledger: ${describeError(error)}`)
    return undefined
  })
  if (there !== undefined) mergeLedger(ledger, there)
  let isOutdated = false
  // Another program may save a ban while this write waits for the disk.
  await replacePrivateFile(path, JSON.stringify(textOf(ledger.content)), () => {
    isOutdated = attempts > 1 && versionOf(path) !== version
    return isOutdated
  })
  if (isOutdated) await saveLedger(path, ledger, attempts - 1)
}

function versionOf(path: string): string {
  const file = statSync(path, { throwIfNoEntry: false })
  return `${file?.ino} ${file?.mtimeMs}`
}

export async function overwriteLedger(path: string, content: LedgerContent): Promise<void> {
  await replacePrivateFile(path, JSON.stringify(textOf(content)))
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

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64url')
}

const base64 = v.map(v.string, (encoded) => new Uint8Array(Buffer.from(encoded, 'base64url')))
const time = v.matching<number>('a time', Number.isFinite)
const sighting = v.object({ since: time, last: time, name: v.lenient(v.string), machine: v.lenient(v.string) })
/** Earlier versions stored only the time last seen. */
const lastSeen = v.map(time, (last): Sighting => ({ since: last, last }))

const stored = v.object({
  secret: base64,
  former: v.pipe(
    v.map(v.list(v.unchecked()), (all): unknown => all.slice(0, MAX_FORMER_SECRETS)),
    v.list(v.object({ secret: base64, replacedAt: time, until: time })),
  ),
  rotation: v.nullAsUndefined(v.object({ bytes: base64, signature: base64, mac: base64 })),
  bans: v.list(v.object({ bytes: base64, signature: base64 })),
  known: v.entries(v.lazy((value) => (typeof value === 'number' ? lastSeen : sighting))),
})

function contentOf(value: unknown, mesh: string): LedgerContent {
  const { version } = v.read(v.object({ version: v.unchecked() }), value, damaged)
  if (version !== VERSION) throw new Error(`it has version ${String(version)}`)
  const { secret, former, rotation, bans, known } = v.read(stored, value, damaged)
  return {
    secret,
    former,
    rotation: rotation && openRotation(rotation.bytes, rotation.signature, rotation.mac, mesh, Infinity),
    bans: bans.map(({ bytes, signature }) => openBan(bytes, signature, mesh)),
    known: new Map(known.sort(([, a], [, b]) => a.last - b.last).slice(-MAX_ROSTER)),
  }
}

/** Does not show the value, which may be a secret. */
function damaged(_why: string, path: string): Error {
  return new Error(`${path} is missing or malformed`)
}
