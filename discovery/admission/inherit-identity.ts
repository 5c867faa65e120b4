import { rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { outwardIps } from '../../node/network/connections/local-interfaces.ts'
import { isExternalAddress } from '../../node/network/connections/multiaddrs.ts'
import { DIAL_TIMEOUT_MS } from '../../node/network/connections/dialling.ts'
import { startCallingNetwork } from '../../node/network/network.ts'
import { decodeIdentity, openIdentity } from '../../node/network/security/identity.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import { readAddresses } from '../../node/network/read-addresses.ts'
import { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import { namesIn, readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'
import * as v from '../../node/input/shapes.ts'
import { sameStrings } from '../core/registry/version.ts'
import { rendezvousLimits } from '../rendezvous/rendezvous-entry.ts'
import { type MeshFiles, openMesh } from './mesh-files.ts'

/*
 * Identities are stored by name, and a resident root's default name is the host name, which changes when a container is
 * recreated. Invitations hold an address and a peer id, so the identity follows the address. The state directory alone
 * would not do: hosts share one over NFS, and cloned machines start with copies of one.
 */

const KEY = '.key'
const ADDRESS = '.address'
const MAX_ADDRESS_FILE_BYTES = 64 * 1024
/** How many earlier addresses of an identity are stored. */
const MAX_EARLIER_ADDRESSES = 8

/** The file beside a key. */
interface AddressRecord {
  /** Its path without the extension. */
  readonly base: string
  readonly addresses: readonly string[]
  /** On a cloned machine, these include the addresses of the original. */
  readonly earlier: readonly string[]
}

export interface ResidentRootSettings {
  readonly mesh: string
  readonly name: string
  readonly listen: readonly string[]
  readonly announce: readonly string[] | undefined
}

/** Gives a name without an identity that of the stopped peer which last had the same addresses. Logs a failure. */
export async function inheritIdentity(peer: ResidentRootSettings): Promise<void> {
  await withKeyFile(peer, 'look for its earlier identity', async (keyFile, files) => {
    if ((await files.keyFor(peer.name).load()) !== undefined) return
    const addresses = addressesOf(peer)
    const former = (await readRecords(dirname(keyFile))).find((record) => sameStrings(record.addresses, addresses))
    if (former === undefined || (await isInUse(former, new MeshSecrets(files.ledger.secrets)))) return
    // Moved and not copied, so that no two names ever have one identity.
    await rename(former.base + KEY, keyFile)
    await rename(former.base + ADDRESS, baseOf(keyFile) + ADDRESS)
    areaLog('discovery').info(`'${peer.name}' has the identity of the peer that was at ${addresses.join(', ')}`)
  })
}

/**
 * Stores the addresses of a peer that has started, for {@link inheritIdentity}. Logs a failure.
 *
 * @param isInheritable false for a name that the user chose, which keeps its identity
 */
export async function recordAddress(peer: ResidentRootSettings, isInheritable: boolean): Promise<void> {
  await withKeyFile(peer, 'store its address', async (keyFile) => {
    const addresses = addressesOf(peer)
    const records = await readRecords(dirname(keyFile))
    const own = records.find(({ base }) => base === baseOf(keyFile))
    // Only the latest peer at an address is inherited from.
    for (const record of records)
      if (record === own ? !isInheritable : sameStrings(record.addresses, addresses))
        await rm(record.base + ADDRESS, { force: true })
    if (!isInheritable || addresses.length === 0 || sameStrings(own?.addresses ?? [], addresses)) return
    const before = new Set([...(own?.addresses ?? []), ...(own?.earlier ?? [])]).difference(new Set(addresses))
    const earlier = [...before].slice(0, MAX_EARLIER_ADDRESSES)
    await replacePrivateFile(baseOf(keyFile) + ADDRESS, JSON.stringify({ addresses, earlier }))
  })
}

/** The peer works without this, so a read-only or full disk must not stop it. */
async function withKeyFile(
  { mesh, name }: ResidentRootSettings,
  purpose: string,
  use: (keyFile: string, files: MeshFiles) => Promise<void>,
): Promise<void> {
  try {
    const files = await openMesh(mesh)
    await files.rendezvous.close()
    const { path } = files.keyFor(name)
    if (path !== undefined) await use(path, files)
  } catch (error) {
    areaLog('discovery').info(`'${name}' could not ${purpose}: ${describeError(error)}`)
  }
}

/** The sorted addresses at which other machines dial a peer. A free port is no lasting address. */
function addressesOf({ listen, announce }: ResidentRootSettings): string[] {
  const given = announce ? readAddresses(announce, 'announce', 'announce') : readAddresses(listen, 'listen', 'listen')
  const all = given.flatMap((address) => {
    const [, family, rest] = /^\/(ip4|ip6)\/(?:0\.0\.0\.0|::)(\/.+)$/.exec(address) ?? []
    if (rest === undefined) return [address]
    const ips = outwardIps().filter((ip) => ip.includes(':') === (family === 'ip6'))
    return ips.map((ip) => `/${family}/${ip}${rest}`)
  })
  return all.filter((address) => isExternalAddress(address) && !/\/tcp\/0(\/|$)/.test(address)).toSorted()
}

/** Whether a member answers at the addresses, as a replica would, or the identity does at an earlier address. */
async function isInUse({ base, addresses, earlier }: AddressRecord, secret: MeshSecrets): Promise<boolean> {
  const key = await readPrivateFile(base + KEY, rendezvousLimits.keyBytes)
  if (key === undefined) throw new Error(`${base + KEY} is missing`)
  const { peerId } = decodeIdentity(key, base + KEY)
  const network = await startCallingNetwork({ identity: await openIdentity(), secret })
  const outcomes = await Promise.allSettled(
    [...addresses, ...earlier.map((address) => `${address}/p2p/${peerId}`)].map(
      async (address) => await withLoopTimeout(DIAL_TIMEOUT_MS, (signal) => network.dialAddress(address, signal)),
    ),
  )
  await network.stop()
  return outcomes.some(({ status }) => status === 'fulfilled')
}

const addressFile = v.object({ addresses: v.list(v.string, Infinity, 1), earlier: v.list(v.string) })

/** Leaves out damaged files. */
async function readRecords(folder: string): Promise<AddressRecord[]> {
  const records: AddressRecord[] = []
  for (const name of (await namesIn(folder)).filter((one) => one.endsWith(ADDRESS))) {
    const file = join(folder, name)
    try {
      const bytes = await readPrivateFile(file, MAX_ADDRESS_FILE_BYTES)
      const record = v.tryRead(addressFile, JSON.parse(new TextDecoder().decode(bytes)))
      if (record !== undefined) records.push({ base: baseOf(file), ...record })
    } catch (error) {
      areaLog('discovery').debug(`${file} cannot be read: ${describeError(error)}`)
    }
  }
  return records
}

function baseOf(file: string): string {
  return file.slice(0, file.lastIndexOf('.'))
}
