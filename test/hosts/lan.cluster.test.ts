import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { expectAgreement, expectFoundEverywhere } from './support/agreement.ts'
import { eavesdrop } from './support/eavesdrop.ts'
import { shareSecret, startMember } from './support/member.ts'
import { type Host, makeNetwork, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
const PORT = 4001

describe.skipIf(reason !== undefined)(`mDNS${reason === undefined ? '' : `: ${reason}`}`, () => {
  const runtime = useRuntimeDir()
  expectNothingLeft()

  // Security: Read, forge or replay mDNS announcements
  test('connects roots that share a secret, and shows outsiders only opaque announcements', async () => {
    using network = makeNetwork(3, 'switched')
    const [one, two, outside] = network.hosts as [Host, Host, Host]
    const [first, second, third] = network.hosts.map(({ number }) => join(runtime.path, `host${number}`)) as [
      string,
      string,
      string,
    ]
    for (const path of [first, second, third]) mkdirSync(path, { mode: 0o700 })
    const secret = randomBytes(32)
    shareSecret('hosts', [first, second], secret)
    shareSecret('hosts', [third], randomBytes(32))
    await using ear = await eavesdrop(outside)
    const common = { listen: [`/ip4/0.0.0.0/tcp/${PORT}`], also: { mdns: true } }
    const a = await startMember({ ...common, name: 'mirabelle', host: one, runtimeDir: first })
    const b = await startMember({ ...common, name: 'rambutan', host: two, runtimeDir: second })
    const stranger = await startMember({ ...common, name: 'stranger', host: outside, runtimeDir: third })
    await expectAgreement([a, b], ['mirabelle', 'rambutan'], 15_000)
    await expectFoundEverywhere([a, b], ['mirabelle', 'rambutan'])
    await eventually('each of them was heard', () =>
      [one, two].every(({ address }) => ear.heard.some(({ from }) => from === address)),
    )
    expect((await stranger.sight()).actors.map(({ name }) => name)).toEqual(['stranger'])
    const said = ear.heard.filter(({ from }) => from !== outside.address).map(({ bytes }) => bytes)
    const never = [secret, secret.toString('hex'), 'hosts', 'mirabelle', 'rambutan', a.id, b.id, one.address]
    for (const word of never) expect(said.some((bytes) => bytes.includes(word))).toBe(false)
    // The random name is hexadecimal, so it may contain the port's digits by chance.
    for (const bytes of said) expect(bytes.toString('latin1').replace(/[\da-f]{32}/, '')).not.toContain(String(PORT))
    // of one size, each under a name of its own: which ones are of one mesh, or of one root, they do not tell
    expect(new Set(said.map(({ length }) => length)).size).toBe(1)
    expect(new Set(said.map((bytes) => bytes.toString('hex', 12, 50))).size).toBe(said.length)
    for (const member of [stranger, b, a]) await member.leave()
  })

  test('connects roots whose default route uses another interface', async () => {
    using network = makeNetwork(2, 'switched')
    const secret = randomBytes(32)
    const members = []
    for (const host of network.hosts) {
      network.addInterface(host, 'uplink', `198.19.${host.number}.2`)
      const [program = '', ...args] = host.command
      execFileSync(program, [...args, 'ip', 'route', 'replace', 'default', 'dev', 'uplink'])
      const runtimeDir = join(runtime.path, `host${host.number}`)
      shareSecret('hosts', [runtimeDir], secret)
      members.push(await startMember({ name: `root${host.number}`, host, runtimeDir, also: { mdns: true } }))
    }
    await expectAgreement(members, ['root1', 'root2'], 15_000)
    for (const member of members) await member.leave()
  })

  test('is silent unless it is enabled', async () => {
    using network = makeNetwork(3, 'switched')
    const [one, two, outside] = network.hosts as [Host, Host, Host]
    const paths = network.hosts.map(({ number }) => join(runtime.path, `host${number}`))
    for (const path of paths) mkdirSync(path, { mode: 0o700 })
    shareSecret('hosts', paths, randomBytes(32))
    await using ear = await eavesdrop(outside)
    const listen = [`/ip4/0.0.0.0/tcp/${PORT}`]
    const quiet = await startMember({ name: 'quiet', host: one, runtimeDir: paths[0]!, listen })
    // nor does it answer one that speaks
    const loud = await startMember({ name: 'loud', host: two, runtimeDir: paths[1]!, listen, also: { mdns: true } })
    await eventually('the other one was heard', () => ear.heard.some(({ from }) => from === two.address))
    for (const member of [quiet, loud]) await member.leave()
    expect(new Set(ear.heard.map(({ from }) => from))).toEqual(new Set([two.address]))
  })
})
