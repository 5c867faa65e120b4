import { randomBytes } from 'node:crypto'
import { on } from 'node:events'
import { connect } from 'node:net'
import type { ConnectionEncrypter } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  type JoinEndpoint,
  JOIN_PROTOCOL,
  MAX_QUESTION_BYTES,
  MAX_VISITS,
  VISIT_TIMEOUT_MS,
  requestJoin,
} from '../../../../node/network/security/join-endpoint.ts'
import { type Network, startNetwork } from '../../../../node/network/network.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { deriveFrom } from '../../../../node/network/security/mesh-secrets.ts'
import { offerKeys } from '../../../../node/network/security/secret-offer.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { within } from '../../../support/within.ts'

expectNothingLeft()

const key = new Uint8Array(randomBytes(32))
const secret = new Uint8Array(randomBytes(32))

/** A host with a door that answers as told; default with what it was asked, and by whom. */
async function hostWithDoor(
  answer: JoinEndpoint['answer'] = async (question, peer) => Buffer.from(`${Buffer.from(question).toString()} ${peer}`),
): Promise<Network & AsyncDisposable> {
  const network = await startNetwork({
    identity: await openIdentity(),
    secret,
    joinEndpoint: { keys: () => [key], answer },
  })
  return Object.assign(network, { [Symbol.asyncDispose]: async () => await network.stop() })
}

const ports = (network: Network): string[] => network.addresses().filter((address) => address.includes('/tcp/'))

describe('the join endpoint', () => {
  test('answers one request from a holder of its key, and identifies the requester', async () => {
    await using network = await hostWithDoor()
    const identity = await openIdentity()
    const answer = await requestJoin(ports(network), identity, key, Buffer.from('may I'))
    expect(Buffer.from(answer).toString()).toBe(`may I ${identity.peerId}`)
  })

  // Security: Make calls through the join endpoint
  test('never adds a requester to the host’s connections', async () => {
    const asked = Promise.withResolvers<void>()
    const answered = Promise.withResolvers<void>()
    await using network = await hostWithDoor(async () => {
      asked.resolve()
      await answered.promise
      return Buffer.from('no')
    })
    const met: string[] = []
    network.onConnect((peer) => met.push(peer))
    const identity = await openIdentity()
    const visit = requestJoin(ports(network), identity, key, Buffer.from('may I'))
    await within('the question', asked.promise)
    expect(network.isConnected(identity.peerId)).toBe(false)
    answered.resolve()
    await visit
    expect(met).toEqual([])
  })

  // Security: Make calls through the join endpoint
  test('closes the connection at a second request, without answering it', async () => {
    const requests: string[] = []
    await using network = await hostWithDoor(async (request) =>
      Buffer.of(requests.push(Buffer.from(request).toString())),
    )
    const answers: number[] = []
    const encrypter = (components: Parameters<ReturnType<typeof noise>>[0]): ConnectionEncrypter => ({
      protocol: JOIN_PROTOCOL,
      secureInbound: async () => await Promise.reject(new Error('it only dials')),
      secureOutbound: async (stream, options) => {
        await offerKeys(stream, [deriveFrom(key, `${JOIN_PROTOCOL}/offer`)])
        const secure = noise({ prologueBytes: deriveFrom(key, JOIN_PROTOCOL) })(components)
        const { connection } = await secure.secureOutbound(stream, { ...options, skipStreamMuxerNegotiation: true })
        const frames = lpStream(connection)
        for (const request of ['first', 'second']) {
          await frames.write(Buffer.from(request))
          answers.push((await frames.read()).get(0))
        }
        throw new Error('both were answered')
      },
    })
    const node = await createLibp2p({ transports: [tcp()], connectionEncrypters: [encrypter] })
    await expect(within('the end', node.dial(multiaddr(ports(network)[0])))).rejects.toThrow(/./)
    await node.stop()
    expect([requests, answers]).toEqual([['first'], [1]])
  })

  // Security: Use the join endpoint without an invitation
  test('refuses a wrong key before reading the request', async () => {
    let questions = 0
    await using network = await hostWithDoor(async () => {
      questions++
      return Buffer.from('yes')
    })
    const wrong = new Uint8Array(randomBytes(32))
    await expect(requestJoin(ports(network), await openIdentity(), wrong, Buffer.from('hi'))).rejects.toThrow(/./)
    expect(questions).toBe(0)
  })

  test('is absent by default: requests fail, and members still connect', async () => {
    await using network = await hostWithDoor()
    const closed = await startNetwork({ identity: await openIdentity(), secret })
    await expect(requestJoin(ports(closed), await openIdentity(), key, Buffer.from('hi'))).rejects.toThrow(/./)
    await closed.connect(network.peerId, network.addresses())
    expect(closed.isConnected(network.peerId)).toBe(true)
    await closed.stop()
  })

  test('requestJoin tries the addresses in turn, and reports each failure', async () => {
    await using network = await hostWithDoor()
    const gone = '/ip4/127.0.0.1/tcp/1'
    const answer = await requestJoin([gone, ...ports(network)], await openIdentity(), key, Buffer.from('hi'))
    expect(answer.byteLength).toBeGreaterThan(0)
    const failed = requestJoin([gone, '/ip4/127.0.0.1/tcp/2'], await openIdentity(), key, Buffer.from('hi'))
    await expect(failed).rejects.toMatchObject({ errors: [expect.any(Error), expect.any(Error)] })
  })

  test('refuses a request above MAX_QUESTION_BYTES', async () => {
    let questions = 0
    await using network = await hostWithDoor(async () => {
      questions++
      return Buffer.from('yes')
    })
    const identity = await openIdentity()
    await expect(requestJoin(ports(network), identity, key, randomBytes(MAX_QUESTION_BYTES + 1))).rejects.toThrow(/./)
    expect(questions).toBe(0)
  })

  // Security: Stall the join endpoint
  test('serves at most MAX_VISITS requests at a time, admits members meanwhile, and accepts more when they end', async () => {
    const open = Promise.withResolvers<void>()
    let inside = 0
    await using network = await hostWithDoor(async () => {
      inside++
      await open.promise
      return Buffer.from('yes')
    })
    const visit = async (): Promise<Uint8Array> =>
      await requestJoin(ports(network), await openIdentity(), key, Buffer.from('hi'))
    const visits = Array.from({ length: MAX_VISITS }, visit)
    await eventually('all are at the door', () => inside === MAX_VISITS)
    await expect(visit()).rejects.toThrow(/./)
    await using member = await hostWithDoor()
    expect((await member.connect(network.peerId, ports(network))).status).toBe('open')
    open.resolve()
    await within('the visits', Promise.all(visits))
    await within('one more', visit())
  })

  // Security: Stall the join endpoint
  test('closes a silent connection after VISIT_TIMEOUT_MS', async () => {
    await using network = await hostWithDoor()
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    onTestFinished(() => void vi.useRealTimers())
    const [, port] = /\/tcp\/(\d+)/.exec(ports(network)[0]!)!
    const socket = connect(Number(port), '127.0.0.1')
    const line = (text: string): Buffer => Buffer.concat([Buffer.of(text.length + 1), Buffer.from(`${text}\n`)])
    socket.write(Buffer.concat([line('/multistream/1.0.0'), line(JOIN_PROTOCOL)]))
    socket.on('error', () => {})
    for await (const [data] of on(socket, 'data')) if (String(data).includes(JOIN_PROTOCOL)) break
    await vi.advanceTimersByTimeAsync(VISIT_TIMEOUT_MS - 1_000)
    expect(socket.closed).toBe(false)
    await vi.advanceTimersByTimeAsync(2_000)
    vi.useRealTimers()
    await eventually('the socket is closed', () => socket.closed)
  })
})
