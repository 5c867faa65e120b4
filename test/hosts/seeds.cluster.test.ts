import { randomBytes } from 'node:crypto'
import { join as joinPath } from 'node:path'
import { describe, expect, test } from 'vitest'
import { profiles } from '../../discovery/records/profile.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { expectSettled, namesIn } from './support/agreement.ts'
import { type Member, separateDirectories, shareSecret, startMember } from './support/member.ts'
import { type Host, makeNetwork, type Network, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
const { claimLease, lease } = profiles.lan

describe.skipIf(reason !== undefined)(`seeds without a peer id${reason === undefined ? '' : `: ${reason}`}`, () => {
  const runtime = useRuntimeDir()
  expectNothingLeft()

  function starter(network: Network): (host: Host, join: readonly string[]) => Promise<Member> {
    const paths = separateDirectories(runtime.path, network.hosts.length)
    shareSecret('hosts', paths, randomBytes(32))
    return async (host, join) => {
      const runtimeDir = paths[host.number - 1]!
      return await startMember({ name: `h${host.number}`, profile: 'lan', host, runtimeDir, listen: [':4001'], join })
    }
  }

  test('a joiner whose name includes itself and a silent host knows the mesh, and gets no claim that is held', async () => {
    using network = makeNetwork(3)
    const start = starter(network)
    const [one, two, silent] = network.hosts as [Host, Host, Host]
    network.name(one, 'pods', [one.address])
    network.name(two, 'pods', [two.address, silent.address, one.address])
    network.split([silent], [one, two])
    const first = await start(one, ['pods:4001'])
    expect(await first.claim('import', 2 * (claimLease + lease))).toBe('held')
    const second = await start(two, ['pods:4001'])
    expect(namesIn(await second.sight())).toMatch(/h1.*h2/)
    expect(await second.claim('import')).not.toBe('held')
    expect((await second.sight()).reigns).toEqual([])
    for (const member of [second, first]) await member.leave()
  })

  test('a name whose DNS server is silent does not delay a seed that answers', async () => {
    using network = makeNetwork(3)
    const start = starter(network)
    const [one, two, silent] = network.hosts as [Host, Host, Host]
    network.name(two, 'pods', [one.address])
    network.askForNames(two, silent, 8)
    network.split([silent], [two])
    const first = await start(one, [])
    const second = await start(two, ['silent.test:4001', 'pods:4001'])
    expect(namesIn(await second.sight())).toMatch(/h1.*h2/)
    expect(second.output).not.toContain('cannot be resolved')
    for (const member of [second, first]) await member.leave()
  })

  test('a restarted root with the only port grants no name that a root without one holds', async () => {
    using network = makeNetwork(2)
    const paths = separateDirectories(runtime.path, 2)
    shareSecret('hosts', paths, randomBytes(32))
    const [one, two] = network.hosts as [Host, Host]
    const server = { name: 'server', profile: 'lan', host: one, runtimeDir: paths[0]!, listen: [':4001'] } as const
    const first = await startMember(server)
    const join = [`${one.address}:4001`]
    const worker = await startMember({
      name: 'worker',
      profile: 'lan',
      host: two,
      runtimeDir: paths[1]!,
      listen: undefined,
      join,
    })
    expect(await worker.claim('import', 2 * (claimLease + lease))).toBe('held')
    await first.leave()
    // Without the port, only its files tell this root that the mesh has left the machine.
    const job = await startMember({ ...server, name: 'job', listen: undefined })
    const asked = job.claim('import', 2 * (claimLease + lease))
    const second = await startMember(server)
    expect(await Promise.all([asked, second.claim('import', 2 * (claimLease + lease))])).toEqual([
      'NameTaken',
      'NameTaken',
    ])
    for (const member of [job, second, worker]) await member.leave()
  })

  test.each(['a name', 'its peer id'])(
    'a root with neighbours reports a seed with another secret, given by %s',
    async (form) => {
      using network = makeNetwork(3)
      const start = starter(network)
      const [one, two, three] = network.hosts as [Host, Host, Host]
      const runtimeDir = joinPath(runtime.path, 'stranger')
      shareSecret('hosts', [runtimeDir], randomBytes(32))
      const stranger = await startMember({
        name: 'stranger',
        profile: 'lan',
        host: three,
        runtimeDir,
        listen: [':4001'],
      })
      const first = await start(one, [])
      network.name(two, 'pods', [one.address, three.address])
      network.split([three], [two])
      const seeds =
        form === 'a name'
          ? ['pods:4001']
          : [...first.addresses, ...stranger.addresses].filter((address) => !/unix|127\./.test(address))
      const second = await start(two, seeds)
      network.heal()
      await eventually('the secret is named', () => second.output.includes('secret'), 40_000)
      for (const member of [second, first, stranger]) await member.leave()
    },
  )

  test('three roots that start at once have one arbiter, and grant a name once', async () => {
    using network = makeNetwork(3)
    const start = starter(network)
    const addresses = network.hosts.map(({ address }) => address)
    for (const host of network.hosts) network.name(host, 'pods', addresses)
    const started = await Promise.all(
      network.hosts.map(async (host) => {
        const member = await start(host, ['pods:4001'])
        return { member, outcome: await member.claim('import', 2 * (claimLease + lease)) }
      }),
    )
    const members = started.map(({ member }) => member)
    expect(started.filter(({ outcome }) => outcome === 'held')).toHaveLength(1)
    await expectSettled(members, ['h1', 'h2', 'h3'], 10_000)
    for (const member of members) await member.leave()
  })
})
