import { randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { peerIdFromPublicKey } from '@libp2p/peer-id'
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { expectAgreement, namesIn } from './support/agreement.ts'
import { forgedOffer, recordedOffer } from './support/intruder.ts'
import { shareSecret, startMember } from './support/member.ts'
import { type Host, makeNetwork, whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()
const PORT = 4001

/** DER-like beginning of an Ed25519 key as libp2p writes it, before its 32 bytes. */
const ED25519 = '\u0008\u0001\u0012\u0020'
const OF_THE_MESH = /hosts|member|first|second|donny|greenroom\/(?!door|noise)|meshsub|ipfs/

/** What a program on one host gets out of the port of another one, by an offer of secrets or without, a character a byte. */
async function intrudeFrom(host: Host, on: Host, offer?: Buffer): Promise<string[]> {
  const args = [on.address, String(PORT), ...(offer === undefined ? [] : [offer.toString('hex')])]
  const intruder = await startProgram(new URL('fixtures/intruder.ts', import.meta.url), { command: host.command, args })
  const exit = await intruder.waitForExit(30_000)
  expect({ ...exit, complaints: intruder.stderr }).toEqual({ code: 0, signal: null, complaints: QUIET })
  return intruder.stdout.map((line) => Buffer.from(line, 'hex').toString('latin1'))
}

describe.skipIf(reason !== undefined)(
  `an outsider without the secret${reason === undefined ? '' : `: ${reason}`}`,
  () => {
    const runtime = useRuntimeDir()
    expectNothingLeft()

    function directories(hosts: readonly Host[]): string[] {
      const paths = hosts.map(({ number }) => join(runtime.path, `machine${number}`))
      for (const path of paths) mkdirSync(path, { mode: 0o700 })
      return paths
    }

    // Security: Probe an open port
    // Security: Replay a member's secret offer
    test('learns nothing from an open port, and only its peer id by replaying a member’s offer', async () => {
      using network = makeNetwork(3)
      const [one, two, outside] = network.hosts as [Host, Host, Host]
      const [first, second] = directories([one, two]) as [string, string]
      const secret = randomBytes(32)
      shareSecret('hosts', [first, second], secret)
      const listen = [`/ip4/0.0.0.0/tcp/${PORT}`]
      const a = await startMember({ name: 'first', host: one, runtimeDir: first, listen, actors: ['donny'] })
      const b = await startMember({ name: 'second', host: two, runtimeDir: second, join: a.addresses })

      const [listed = ''] = await intrudeFrom(outside, one)
      expect(listed.match(/\/[\w./-]+/g)).toEqual(['/multistream/1.0.0', '/greenroom/noise/1', '/greenroom/door/1'])

      const [refused = '', nothing] = await intrudeFrom(outside, one, forgedOffer())
      expect(refused.match(/\/[\w./-]+/g)).toEqual(['/multistream/1.0.0', '/greenroom/noise/1'])
      expect(nothing).toBe('')

      const [received = '', opened = ''] = await intrudeFrom(outside, one, recordedOffer(secret))
      const key = Buffer.from(opened, 'latin1').subarray(opened.indexOf(ED25519) + ED25519.length)
      // it has read the right message: the key of the root is in it
      expect(peerIdFromPublicKey(publicKeyFromRaw(key.subarray(0, 32))).toString()).toBe(a.id)
      for (const loot of [listed, opened, received]) expect(OF_THE_MESH.exec(loot)?.[0]).toBeUndefined()
      expect(opened.match(/\/[\w.-]+\/[\d.]+/g)).toEqual(['/yamux/1.0.0'])
      // after its half of the handshake nothing came any more: the negotiation, and one frame
      expect(received.length).toBeLessThan(300)

      await expectAgreement([a, b], ['donny', 'first', 'second'], 10_000)
      for (const member of [b, a]) await member.leave()
    })

    // Security: Run a mesh of the same name
    test('stays separate when it runs a mesh of the same name', async () => {
      using network = makeNetwork(2)
      const [one, outside] = network.hosts as [Host, Host]
      const [first, second] = directories(network.hosts) as [string, string]
      const member = await startMember({ name: 'first', host: one, runtimeDir: first })
      const { dials } = outside.traffic()
      const stranger = await startMember({
        name: 'stranger',
        host: outside,
        runtimeDir: second,
        join: member.addresses,
      })
      await eventually('it has knocked', () => outside.traffic().dials > dials)
      await eventually('it was refused', () => stranger.output.includes('secret'), 20_000)
      expect((await stranger.sight()).arbiter).toBeNull()
      for (const root of [member, stranger]) expect(namesIn(await root.sight())).toBe(root.name)
      for (const root of [stranger, member]) await root.leave()
    })
  },
)
