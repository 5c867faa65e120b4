import { finished, PassThrough, type Readable } from 'node:stream'

/**
 * Returns the stream to read and destroy in place of this one. To destroy a server's request would cut off the answer,
 * so its body is read through a pipe, and the rest is discarded when that closes.
 */
export function destroyable(stream: Readable): Readable {
  if (!isServersRequest(stream)) return stream
  const body = stream.pipe(new PassThrough({ objectMode: true, highWaterMark: 1 }))
  finished(stream, (error) => error && body.destroy(error))
  finished(body, () => stream.unpipe(body).resume())
  return body
}

/** A client's response has a `method` of null. The core API of HTTP/2 has one stream for the request and its answer. */
function isServersRequest(stream: Readable): boolean {
  return ('method' in stream && typeof stream.method === 'string') || 'respond' in stream
}
