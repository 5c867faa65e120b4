import { finished, PassThrough, type Readable } from 'node:stream'

/**
 * Returns the stream to read and destroy in place of this one. To destroy a server's request would cut off the answer,
 * so its body is read through a pipe, and the rest is discarded when that closes.
 */
export function destroyable(stream: Readable): Readable {
  if (!('method' in stream && typeof stream.method === 'string')) return stream
  const body = stream.pipe(new PassThrough({ objectMode: true, highWaterMark: 1 }))
  finished(stream, (error) => error && body.destroy(error))
  finished(body, () => stream.unpipe(body).resume())
  return body
}
