import type { ConnectionEncrypter, StreamMuxerFactory } from '@libp2p/interface'
import type { ICryptoInterface } from '@libp2p/noise'
import { usesSocket } from '../connection-fields.ts'
import { warnMissing } from '../warn-missing.ts'
import { fastCrypto } from './ciphers.ts'
import { FastConnection } from './fast-connection.ts'
import { type Muxer, missingField, type NoiseConnection } from './private-fields.ts'

/** Connections that use {@link fastCrypto}. */
const prepared = new WeakSet<object>()

/** Wraps an encrypter so that its connections use {@link fastCrypto}. */
export function fastEncrypter<C, E extends ConnectionEncrypter>(
  make: (init: { crypto: ICryptoInterface }) => (components: C) => E,
): (components: C) => E {
  return (components) => {
    const noise = make({ crypto: fastCrypto })(components)
    const secureInbound = noise.secureInbound.bind(noise)
    const secureOutbound = noise.secureOutbound.bind(noise)
    noise.secureInbound = async (...args) => prepare(await secureInbound(...args))
    noise.secureOutbound = async (...args) => prepare(await secureOutbound(...args))
    return noise
  }
}

/** Wraps a multiplexer factory to install the fast path on connections from {@link fastEncrypter}. */
export function fastMuxer<M extends StreamMuxerFactory>(make: () => M): () => M {
  return () => {
    const factory = make()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection) => {
      const muxer = createStreamMuxer(connection)
      if (!prepared.has(connection)) return muxer
      const missing = missingField(connection, muxer)
      if (missing === undefined)
        new FastConnection(connection as unknown as NoiseConnection, muxer as unknown as Muxer, runStock)
      else if (!isExpected(missing, connection as unknown as NoiseConnection)) runStock(missing)
      return muxer
    }
    return factory
  }
}

function prepare<S extends { connection: object }>(secured: S): S {
  prepared.add(secured.connection)
  return secured
}

/** Connections that are relayed or in memory take the stock path by design. */
function isExpected(missing: string, noise: NoiseConnection): boolean {
  return missing === 'noise.stream.socket' && !usesSocket(noise.stream)
}

function runStock(field: string): void {
  warnMissing(field, 'the fast path is off')
}
