import { randomBytes } from 'node:crypto'
import { type Network, startNetwork } from '../../node/network/network.ts'
import { openIdentity } from '../../node/network/security/identity.ts'

/** Starts two bare libp2p hosts with the same mesh secret. Disposal stops them. */
export async function twoHosts(): Promise<{ here: Network; there: Network } & AsyncDisposable> {
  const secret = new Uint8Array(randomBytes(32))
  const here = await startNetwork({ identity: await openIdentity(), secret })
  const there = await startNetwork({ identity: await openIdentity(), secret })
  return {
    here,
    there,
    [Symbol.asyncDispose]: async () => {
      await Promise.all([here.stop(), there.stop()])
    },
  }
}
