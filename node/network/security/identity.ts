import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { InvalidArgument } from '../../errors/errors.ts'

/** An actor's Ed25519 key and the peer id derived from it. */
export interface Identity {
  readonly privateKey: Ed25519PrivateKey
  readonly peerId: string
  /** Whether the key was loaded from a store, so that an earlier process may have used it. */
  readonly resumed: boolean
}

/** Storage for a persistent identity. */
export interface KeyStore {
  /** The key's file, for error messages. */
  readonly path?: string
  load(): Promise<Uint8Array | undefined>
  /** Stores the key unless one exists. Returns the stored key. */
  store(key: Uint8Array): Promise<Uint8Array>
}

/**
 * Loads the stored identity, or generates a new one.
 *
 * @throws InvalidArgument when the stored data is not an Ed25519 key
 */
export async function openIdentity(keys?: KeyStore): Promise<Identity> {
  const kept = await keys?.load()
  if (kept !== undefined) return { ...decodeIdentity(kept, keys?.path), resumed: true }
  const privateKey = await generateKeyPair('Ed25519')
  if (keys !== undefined) return decodeIdentity(await keys.store(privateKeyToProtobuf(privateKey)), keys.path)
  return { privateKey, peerId: peerIdFromPrivateKey(privateKey).toString(), resumed: false }
}

/** @throws InvalidArgument when the bytes are not an Ed25519 key */
export function decodeIdentity(bytes: Uint8Array, path = 'its file'): Identity {
  const advice = `restore ${path} from a backup, or move it aside to get a new identity`
  try {
    const privateKey = privateKeyFromProtobuf(bytes)
    if (privateKey.type === 'Ed25519')
      return { privateKey, peerId: peerIdFromPrivateKey(privateKey).toString(), resumed: false }
  } catch (cause) {
    throw new InvalidArgument(`the stored identity cannot be read: ${advice}`, { cause })
  }
  throw new InvalidArgument(`the stored identity is not an Ed25519 key: ${advice}`)
}
