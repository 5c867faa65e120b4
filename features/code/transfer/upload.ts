import type { Writable } from 'node:stream'
import { constants, createZstdCompress } from 'node:zlib'
import { ProtocolError } from '../../../node/errors/errors.ts'
import * as v from '../../../node/input/shapes.ts'
import { LoopTimer } from '../../../node/scopes/loop-timer.ts'
import { cancelScope } from '../../../node/scopes/timeouts.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import { ask, askStream } from '../../../rpc/functions/define-builtin.ts'
import { CODE_OFFER, CODE_PLAN, CODE_PUT, type CodeOffer } from '../builtins.ts'
import { digestsOf, packManifest } from '../format/manifest-delta.ts'
import type { CodeVersion, Platform } from '../format/manifest.ts'
import { MAX_MANIFEST_FILES, platformShape } from '../format/read-manifest.ts'
import { stalled, UPLOAD_STALL_MS } from './stall.ts'

/** Bytes that are compressed at a time, since each call has a fixed cost. @limit Internal */
const BATCH_BYTES = 512 * 1024
/** Compressed bytes in one item of the stream. @limit Internal */
const ITEM_BYTES = 64 * 1024
/** zstd's default level sends a tenth less, and takes several times the CPU time. */
const LEVEL = 1

const release = v.pattern('a version', /^[\w.+-]{1,64}$/)
const run = v.map(v.tuple({ first: v.count, parts: v.count, offset: v.count }), (one) => {
  return [one.first, one.parts, one.offset] as const
})
const offerShape: v.Shape<CodeOffer> = v.object({
  platform: platformShape,
  node: release,
  greenroom: release,
  missing: v.list(v.string, 2),
  known: v.optional(v.object({ base: v.text(64, 64), runs: v.list(run, MAX_MANIFEST_FILES) })),
})
const planShape = v.object({ id: v.integer(1), missing: v.bytes(0, MAX_MANIFEST_FILES) })

export interface Uploaded<V extends CodeVersion> {
  readonly version: V
  /** The files that the host lacked, and their size. */
  readonly files: number
  readonly bytes: number
  /** What travelled for these files and the manifests, after compression. 0 if the host had the version. */
  readonly sentBytes: number
  readonly host: { readonly platform: Platform; readonly node: string; readonly greenroom: string }
}

/**
 * Makes sure that a host has a version, and sends only what it lacks. A cancel point.
 *
 * @param versionFor is given the host's platform
 * @param onProgress is told the bytes that the host has unpacked, if it lacks anything
 * @throws RemoteActorError if the host refuses; GreenroomError `CODE_STALLED`
 */
export async function upload<V extends CodeVersion>(
  portal: Portal,
  versionFor: (platform: Platform) => Promise<V>,
  onProgress?: (progress: { bytes: number; totalBytes: number }) => void,
): Promise<Uploaded<V>> {
  const offer = async (ids: readonly string[], parts = ''): Promise<CodeOffer> =>
    readReply(offerShape, await unlessStalled(parts.length, () => ask(portal, CODE_OFFER, ids, parts)))
  const { platform, node, greenroom } = await offer([])
  const host = { platform, node, greenroom }
  const version = await versionFor(platform)
  const ids = version.manifests.map(({ id }) => id)
  const parts = digestsOf(version.manifests.at(-1)!.bytes)
  const { missing, known } = await offer(ids, parts)
  if (missing.length === 0) return { version, files: 0, bytes: 0, sentBytes: 0, host }

  const packed = await Promise.all(
    version.manifests.map(async ({ id, bytes }) =>
      missing.includes(id) ? await packManifest(bytes, id === version.id ? known?.runs : undefined) : null,
    ),
  )
  let sentBytes = packed.reduce((sum, bytes) => sum + (bytes?.length ?? 0), parts.length)
  const plan = readReply(
    planShape,
    await unlessStalled(sentBytes, () => ask(portal, CODE_PLAN, ids, packed, known?.base)),
  )
  const files = version.manifests
    .flatMap(({ id, manifest }) => (missing.includes(id) ? manifest.files : []))
    .filter((_file, index) => ((plan.missing[index >> 3] ?? 0) >> (index & 7)) & 1)
  const totalBytes = files.reduce((sum, { size }) => sum + size, 0)

  async function* compressed(): AsyncGenerator<Uint8Array> {
    const zstd = createZstdCompress({ chunkSize: BATCH_BYTES, params: { [constants.ZSTD_c_compressionLevel]: LEVEL } })
    // An error ends the loop below, too.
    feed(zstd, version.read(files)).catch((error: unknown) => zstd.destroy(error as Error))
    for await (const piece of zstd as AsyncIterable<Uint8Array>) {
      sentBytes += piece.length
      for (let at = 0; at < piece.length; at += ITEM_BYTES) yield piece.subarray(at, at + ITEM_BYTES)
    }
  }
  await unlessStalled(0, async (moved) => {
    onProgress?.({ bytes: 0, totalBytes })
    for await (const bytes of askStream(portal, CODE_PUT, plan.id, compressed())) {
      moved()
      if (readReply(v.count, bytes) < totalBytes) onProgress?.({ bytes, totalBytes })
    }
  })
  onProgress?.({ bytes: totalBytes, totalBytes })
  return { version, files: files.length, bytes: totalBytes, sentBytes, host }
}

/**
 * Cancels `body` when it has not called `moved` for {@link UPLOAD_STALL_MS}.
 *
 * @param requestBytes each adds a millisecond, because nothing shows the progress of a call's arguments
 */
async function unlessStalled<T>(requestBytes: number, body: (moved: () => void) => Promise<T>): Promise<T> {
  const ms = UPLOAD_STALL_MS + requestBytes
  const result = await cancelScope(async (scope) => {
    const start = (): LoopTimer => new LoopTimer(ms, () => scope.cancel('the upload has stalled'))
    let timer = start()
    try {
      return await body(() => {
        timer.stop()
        timer = start()
      })
    } finally {
      timer.stop()
    }
  })
  if (result.cancelled) throw stalled(`the host reported no progress of the upload for ${ms} ms`)
  return result.value
}

/** Fills one batch while zstd works on the other. New buffers would pile up until the next garbage collection. */
async function feed(zstd: Writable, pieces: AsyncIterable<Uint8Array>): Promise<void> {
  let batch = Buffer.allocUnsafe(BATCH_BYTES)
  let other = Buffer.allocUnsafe(BATCH_BYTES)
  let filled = 0
  let written: Promise<unknown> | undefined
  for await (const piece of pieces)
    for (let at = 0; at < piece.length;) {
      const part = piece.subarray(at, at + BATCH_BYTES - filled)
      at += part.length
      batch.set(part, filled)
      filled += part.length
      if (filled < BATCH_BYTES) break
      await written
      if (zstd.destroyed) return
      written = write(zstd, batch)
      const full = batch
      batch = other
      other = full
      filled = 0
    }
  zstd.end(batch.subarray(0, filled))
}

/** Resolves when the stream is done with the bytes, or has closed. */
async function write(stream: Writable, bytes: Uint8Array): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<unknown>()
  stream.once('close', resolve).write(bytes, resolve)
  await promise
  stream.off('close', resolve)
}

function readReply<T>(shape: v.Shape<T>, reply: unknown): T {
  return v.read(shape, reply, (why) => new ProtocolError(`the host's reply to an upload is not valid: ${why}`))
}
