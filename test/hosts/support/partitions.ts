import { randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expectAgreement, expectElectors, expectFoundEverywhere, expectSettled } from './agreement.ts'
import { type Member, shareSecret, startMember } from './member.ts'
import { makeNetwork, type Network } from './network.ts'

/** Milliseconds within which unreachable hosts are declared dead. */
export const APART_MS = 10_000
/** Milliseconds within which a healed mesh agrees again. */
const HEALED_MS = 20_000
export const TEST_MS = 180_000

interface Hosts extends AsyncDisposable {
  readonly network: Network
  readonly members: readonly Member[]
  readonly names: readonly string[]
}

/** Three or five electors `h1`… on hosts of their own, each with its own runtime directory; all but the first join by the first one's address. */
export async function startHosts(count: number, runtimeDir: string, quorum?: readonly string[]): Promise<Hosts> {
  await using stack = new AsyncDisposableStack()
  const network = stack.use(makeNetwork(count))
  const directories = network.hosts.map(({ number }) => join(runtimeDir, `host${number}`))
  for (const directory of directories) mkdirSync(directory, { mode: 0o700 })
  shareSecret('hosts', directories, randomBytes(32))
  const members: Member[] = []
  stack.defer(async () => {
    await Promise.all(members.map((member) => member.leave()))
  })
  for (const [i, host] of network.hosts.entries()) {
    const name = `h${host.number}`
    const seeds = members[0]?.addresses ?? []
    members.push(await startMember({ name, host, runtimeDir: directories[i]!, join: seeds, quorum }))
  }
  const names = members.map(({ name }) => name)
  await expectAgreement(members, names, 10_000)
  await expectElectors(members, members, 10_000)
  const owned = stack.move()
  return { network, members, names, [Symbol.asyncDispose]: async () => await owned.disposeAsync() }
}

export async function expectHealed({ network, members, names }: Hosts): Promise<void> {
  network.heal()
  await expectSettled(members, names, HEALED_MS)
  await expectFoundEverywhere(members, names)
}
