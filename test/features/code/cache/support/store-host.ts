// A host's store behind its three built-ins, and a sender, connected by real libp2p.
import { hash, randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CODE_OFFER, CODE_PLAN, CODE_PUT } from '../../../../../features/code/builtins.ts'
import { type CodeVersion, encodeManifest, type Manifest } from '../../../../../features/code/format/manifest.ts'
import { CodeStore } from '../../../../../features/code/cache/code-store.ts'
import { treeFolder } from '../../../../../features/code/cache/layout.ts'
import { CodeReceiver, type Received } from '../../../../../features/code/transfer/receiver.ts'
import { upload, type Uploaded } from '../../../../../features/code/transfer/upload.ts'
import { startNetwork } from '../../../../../node/network/network.ts'
import { openIdentity } from '../../../../../node/network/security/identity.ts'
import { CancelScope } from '../../../../../node/scopes/cancel-scope.ts'
import type { Portal } from '../../../../../rpc/caller/portal.ts'
import type { Target } from '../../../../../rpc/caller/target.ts'
import { Builtins } from '../../../../../rpc/functions/builtins.ts'
import { serveWith } from '../../../../../rpc/functions/define-builtin.ts'
import { type Rpc, startRpc } from '../../../../../rpc/rpc.ts'
import { newTree } from '../../../../support/mesh-in-process.ts'

export type Contents = Readonly<Record<string, string | Uint8Array>>

/** A version in memory. A file whose name ends in `.sh` is executable. */
export function versionOf(own: Contents, packages?: Contents, more: Partial<Manifest> = {}): CodeVersion {
  const contents = new Map<string, Buffer>()
  const manifestOf = (files: Contents): Manifest => ({
    format: 1,
    files: Object.entries(files).map(([path, content]) => {
      const bytes = Buffer.from(content)
      contents.set(hash('sha256', bytes), bytes)
      return { path, hash: hash('sha256', bytes), size: bytes.length, executable: path.endsWith('.sh') || undefined }
    }),
    links: [],
    hostPackages: [],
  })
  const first = packages === undefined ? [] : [encodeManifest(manifestOf(packages))]
  const last = encodeManifest({ ...manifestOf(own), packages: first[0]?.id, ...more })
  return {
    id: last.id,
    manifests: [...first, last],
    async *read(files) {
      for (const file of files) yield contents.get(file.hash)!
    },
  }
}

export interface Peer extends AsyncDisposable {
  readonly target: Target
  readonly rpc: Rpc
}

/** With `receiver`, it serves the built-ins as a host does. */
export async function startPeer(secret: Uint8Array, receiver?: () => CodeReceiver): Promise<Peer> {
  const identity = await openIdentity()
  const network = await startNetwork({ identity, secret })
  const scope = new CancelScope()
  const target = { name: receiver ? 'alpha' : 'laptop', id: identity.peerId, addresses: network.addresses() }
  const served = [
    serveWith(receiver!, CODE_OFFER, (one, ...call) => one.offer(...call)),
    serveWith(receiver!, CODE_PLAN, (one, ...call) => one.plan(...call)),
    serveWith(receiver!, CODE_PUT, (one, ...call) => one.put(...call)),
  ]
  const builtins = Builtins.serving(served, Promise.resolve(undefined))
  const rpc = await startRpc({
    network,
    self: target,
    scope,
    namespaces: [],
    onCancelActor() {},
    builtins,
    ...newTree(),
  })
  return {
    target,
    rpc,
    async [Symbol.asyncDispose]() {
      scope.cancel('the test is over')
      await rpc.close()
      await network.stop()
    },
  }
}

export class StoreHost implements AsyncDisposable {
  /** The host's directory. The store is its folder `côde store`. */
  readonly directory: string = realpathSync(mkdtempSync(join(tmpdir(), 'greenroom-store-')))
  readonly received: Received[] = []
  readonly #secret = randomBytes(32)
  readonly #peers: Peer[] = []
  folder: string = join(this.directory, 'côde store')
  store!: CodeStore
  portal!: Portal
  #receiver!: CodeReceiver

  static async start(maxBytes?: number, folder?: string): Promise<StoreHost> {
    const host = new StoreHost()
    host.folder = folder ?? host.folder
    await host.open(maxBytes)
    host.#peers.push(await startPeer(host.#secret, () => host.#receiver))
    host.portal = await host.connect()
    return host
  }

  /** Opens the store, again if it was open. */
  async open(maxBytes: number = 2 ** 30): Promise<void> {
    await (this.store as CodeStore | undefined)?.close()
    this.store = await CodeStore.open({ folder: this.folder, maxBytes, directory: this.directory })
    this.#receiver = new CodeReceiver(this.store, (got) => this.received.push(got))
  }

  /** The portal of a new sender. */
  async connect(via: (target: Target) => Target | Promise<Target> = (target) => target): Promise<Portal> {
    const sender = await startPeer(this.#secret)
    this.#peers.push(sender)
    return sender.rpc.portal(await via(this.#peers[0]!.target))
  }

  async send(version: CodeVersion, portal: Portal = this.portal): Promise<Uploaded<CodeVersion>> {
    return await upload(portal, async () => version)
  }

  path(version: CodeVersion, path: string): string {
    return join(treeFolder(this.folder, version.id), path)
  }

  read(version: CodeVersion, path: string): string {
    return readFileSync(this.path(version, path), 'utf8')
  }

  list(part: 'trees' | 'files' | 'manifests' | 'tmp'): string[] {
    return readdirSync(join(this.folder, part)).toSorted()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const peer of this.#peers.toReversed()) await peer[Symbol.asyncDispose]()
    await this.store.close()
    rmSync(this.directory, { recursive: true })
  }
}

/** A version whose files stop coming after `bytes`, until `resume` is called. */
export function pausedAfter(bytes: number, version: CodeVersion): CodeVersion & { resume(): void } {
  const { promise, resolve } = Promise.withResolvers<void>()
  return {
    ...version,
    resume: resolve,
    async *read(files) {
      const all = Buffer.concat(await Array.fromAsync(version.read(files)))
      yield all.subarray(0, bytes)
      await promise
      yield all.subarray(bytes)
    },
  }
}
