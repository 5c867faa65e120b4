import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { LedgerExchange } from '../../../discovery/admission/ledger-exchange.ts'
import { type Ledger, newLedger } from '../../../discovery/admission/ledger.ts'
import type { Network } from '../../../node/network/network.ts'
import type { Identity } from '../../../node/network/security/identity.ts'
import { MeshSecrets } from '../../../node/network/security/mesh-secrets.ts'
import { startMemoryNetwork } from '../../../testing/memory-network.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'

expectNothingLeft()

const secret = new Uint8Array(randomBytes(32))
const now = Date.now()

/** A root as far as its ledger goes, over real, encrypted connections. */
class Root implements AsyncDisposable {
  readonly ledger: Ledger = newLedger('studio', secret)
  readonly withheld: number[] = []
  readonly identity: Identity
  readonly #network: Network
  readonly #secrets: MeshSecrets
  readonly #exchange: LedgerExchange

  private constructor(identity: Identity, network: Network, secrets: MeshSecrets) {
    this.identity = identity
    this.#network = network
    this.#secrets = secrets
    this.#exchange = new LedgerExchange(network, this.ledger, secrets, {
      onNews: ({ rotation }, from) => {
        if (rotation !== undefined) this.ledger.mergeRotation(rotation, from, now)
        this.#secrets.set(this.ledger.secrets)
      },
      onWithheld: ({ epoch }) => this.withheld.push(epoch),
    })
  }

  static async start(): Promise<Root> {
    const secrets = new MeshSecrets(secret)
    const { identity, network } = await startMemoryNetwork(secrets)
    const root = new Root(identity, network, secrets)
    await root.#exchange.listen()
    return root
  }

  get id(): string {
    return this.identity.peerId
  }

  async meet(other: Root): Promise<void> {
    await this.#network.connect(other.id, other.#network.addresses(), AbortSignal.timeout(5_000))
  }

  rotate(present: readonly Root[], at: number): void {
    const ids = [this, ...present].map(({ id }) => id)
    this.ledger.rotate(60_000, ids, { id: this.id, name: 'one' }, this.identity, at)
    this.#secrets.set(this.ledger.secrets)
  }

  async compareWith(other: Root): Promise<boolean> {
    return await this.#exchange.confirm(other.id)
  }

  async confirmRotation(other: Root): Promise<boolean> {
    return await this.#exchange.confirm(other.id, this.ledger.rotation!.rotation)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#exchange.close()
    await this.#network.stop()
  }
}

// Security: Stay after joining just before a rotation
test('a member that joined before a rotation, unseen by its author, gets the secret from a root that saw it', async () => {
  await using ada = await Root.start()
  await using bob = await Root.start()
  await using newcomer = await Root.start()
  await newcomer.meet(bob)
  await ada.meet(bob)
  await ada.meet(newcomer)
  bob.ledger.see(newcomer.id, now - 1)
  ada.rotate([bob], now)

  expect(await ada.compareWith(newcomer)).toBe(true)
  expect(newcomer.withheld).toEqual([1])
  expect(newcomer.ledger.newest).toEqual(secret)
  expect(await ada.compareWith(bob)).toBe(true)
  // whichever of the two asks
  expect(await newcomer.compareWith(bob)).toBe(true)
  expect(newcomer.ledger.newest).toEqual(ada.ledger.newest)
  expect(newcomer.withheld).toEqual([1])
})

test('a peer that arrives with the old secret after a rotation is refused the new one and the next, and is told so', async () => {
  await using ada = await Root.start()
  await using bob = await Root.start()
  await using late = await Root.start()
  await ada.meet(bob)
  ada.rotate([bob], now)
  await ada.compareWith(bob)
  await late.meet(bob)
  await late.meet(ada)
  const compare = async (): Promise<void> => {
    for (const root of [ada, bob]) {
      await root.compareWith(late)
      await late.compareWith(root)
    }
  }
  await compare()
  expect(late.withheld).toEqual([1, 1, 1, 1])
  ada.rotate([bob], now + 2)
  await ada.compareWith(bob)
  await compare()
  expect(late.withheld).toEqual([1, 1, 1, 1, 2, 2, 2, 2])
  expect(late.ledger.newest).toEqual(secret)
})

test('a root confirms a rotation only if it has taken it', async () => {
  await using ada = await Root.start()
  await using bob = await Root.start()
  await using unseen = await Root.start()
  await using rival = await Root.start()
  for (const other of [bob, unseen, rival]) await ada.meet(other)
  rival.rotate([], now + 1)
  ada.rotate([bob, rival], now)
  expect(await ada.confirmRotation(bob)).toBe(true)
  // The secret is withheld from the one, and the other has a rotation that ranks higher.
  expect(await ada.confirmRotation(unseen)).toBe(false)
  expect(await ada.confirmRotation(rival)).toBe(false)
})
