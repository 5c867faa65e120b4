import type { ConnectionEncrypter, MessageStream, SecureConnectionOptions, SecuredConnection } from '@libp2p/interface'
import type { noise } from '@libp2p/noise'
import { deriveFrom, type MeshSecrets, type TimedSecret } from './mesh-secrets.ts'
import { offerKeys, SecretRefused, takeOffer } from './secret-offer.ts'
import { throwIfWrongPeer } from './wrong-peer.ts'

/** The members' handshake: an offer of secrets, then Noise XX with the agreed secret in its prologue. */
export const NOISE_PROTOCOL = '/greenroom/noise/1'

type MakeNoise = ReturnType<typeof noise>
type Components = Parameters<MakeNoise>[0]

/** Values derived from a secret on first use. */
interface Derived {
  readonly secret: Uint8Array
  readonly offerKey: Uint8Array
  readonly encrypter: ConnectionEncrypter
}

/**
 * The encrypter for connections between members. A peer without a valid secret gets no response.
 *
 * @param make creates Noise with the given prologue
 */
export function secretNoise(
  secrets: MeshSecrets,
  make: (prologueBytes: Uint8Array) => (components: Components) => ConnectionEncrypter,
): (components: Components) => ConnectionEncrypter {
  return (components) => {
    let derived: readonly Derived[] = []
    const current = (): readonly Derived[] => {
      const valid = secrets.valid()
      if (valid.length !== derived.length || valid.some(({ secret }, i) => secret !== derived[i]!.secret))
        derived = valid.map(
          ({ secret }: TimedSecret) =>
            derived.find((one) => one.secret === secret) ?? {
              secret,
              offerKey: deriveFrom(secret, 'greenroom/offer/1'),
              encrypter: make(deriveFrom(secret, 'greenroom/noise-prologue/1'))(components),
            },
        )
      return derived
    }
    const secure = async (
      method: 'secureInbound' | 'secureOutbound',
      stream: MessageStream,
      options: SecureConnectionOptions = {},
    ): Promise<SecuredConnection> => {
      const known = current()
      // In hole punching both sides dial. The multiplexer takes its role from this field.
      if (method === 'secureInbound') stream.direction = 'inbound'
      const agree = method === 'secureInbound' ? takeOffer : offerKeys
      const index = await agree(
        stream,
        known.map(({ offerKey }) => offerKey),
        options.signal === undefined ? {} : { signal: options.signal },
      )
      const { secret, encrypter } = known[index]!
      const secured = await encrypter[method](stream, options).catch((cause: unknown) => {
        throwIfWrongPeer(cause)
        // A peer with another secret closes the connection without a response.
        if (method === 'secureInbound' || options.signal?.aborted) throw cause
        throw new SecretRefused('the handshake did not complete: the other side may have another secret', {
          cause,
        })
      })
      secrets.prove(secured.remotePeer.toString(), secret)
      return secured
    }
    return {
      protocol: NOISE_PROTOCOL,
      secureInbound: async (stream, options) => await secure('secureInbound', stream, options),
      secureOutbound: async (stream, options) => await secure('secureOutbound', stream, options),
    }
  }
}
