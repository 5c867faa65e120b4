import { hostname } from 'node:os'
import { describe, expect, test } from 'vitest'
import { seedsAtStart, seedsNow } from '../../../discovery/seeds/describe-seeds.ts'
import type { ActorRecord } from '../../../discovery/records/record.ts'
import { CoreHarness, record, recordFact } from '../support/core-harness.ts'

const NAME = '/dns/mesh.example/tcp/4001'
const [MINE, OF_B, OF_C, BALANCER] = [1, 2, 3, 100].map((host) => `/ip4/192.0.2.${host}/tcp/4001`) as [
  string,
  string,
  string,
  string,
]
const LOOPBACK = '/ip4/127.0.0.1/tcp/4001'

/** By address: the root that has answered there. */
type Answers = Record<string, string | undefined>

/** The seeds of the root `me`, whose `join` is one place. It knows the roots `b` and `c`. */
function seedsOf(
  place: string,
  answers?: Answers,
  records: Record<string, Partial<ActorRecord>> = {},
  ageMs = 0,
  isPod = false,
) {
  const core = new CoreHarness(record('me', { addrs: [MINE], ...records['me'] }))
  core.start()
  core.learn([recordFact('b', { addrs: [`${OF_B}/p2p/b`], ...records['b'] }), recordFact('c', { addrs: [OF_C] })])
  const found = answers && Object.entries(answers).map(([address, peerId]) => ({ address, peerId }))
  return seedsNow(core.state, { hints: [], places: [place] }, () => found, ageMs, isPod)
}

/** The addresses that a founding needs, each with the root that counts for it. */
function ownersOf(...given: Parameters<typeof seedsOf>): Answers {
  return Object.fromEntries(seedsOf(...given).addresses.map(({ address, peerId }) => [address, peerId]))
}

describe('an address of join', () => {
  test('counts for the root that has it, and for nobody while it is silent or a stranger answers', () => {
    const answers = { [MINE]: 'me', [OF_B]: 'b', [OF_C]: undefined }
    expect(ownersOf(NAME, answers)).toStrictEqual(answers)
    expect(ownersOf(OF_C, { [OF_C]: 'stranger' })).toStrictEqual({ [OF_C]: undefined })
  })

  test.each([undefined, {}])('is the name itself while that has resolved to %j', (answers) => {
    expect(ownersOf(NAME, answers)).toStrictEqual({ [NAME]: undefined })
  })

  test.each(['me', 'b'])('of a load balancer counts for nobody, though it leads to %s', (peerId) => {
    expect(ownersOf(NAME, { [BALANCER]: peerId })).toStrictEqual({ [BALANCER]: undefined })
  })

  test.each([BALANCER, NAME, '/dns4/mesh.example/tcp/4001'])(
    'of a router counts for the root that announces %s',
    (announced) => {
      expect(ownersOf(NAME, { [BALANCER]: 'b' }, { b: { addrs: [announced] } })).toStrictEqual({ [BALANCER]: 'b' })
    },
  )

  test('that this root announces needs no answer, unless the name has others', () => {
    const records = { me: { addrs: [NAME] } }
    expect(ownersOf(NAME, { [BALANCER]: undefined }, records)).toStrictEqual({ [BALANCER]: 'me' })
    const silent = { [BALANCER]: undefined, [OF_B]: undefined }
    expect(ownersOf(NAME, silent, records)).toStrictEqual(silent)
  })

  test('counts for another root that has found it to be its own', () => {
    const records = { b: { seat: { id: 'b', turn: 1, join: 'own' } } } as const
    expect(ownersOf(NAME, { [BALANCER]: 'b' }, records)).toStrictEqual({ [BALANCER]: 'b' })
  })

  // Debian gives a host's own name the second of these.
  test.each([LOOPBACK, '/ip4/127.0.1.1/tcp/4001'])('on this machine needs no announcement: %s', (address) => {
    expect(ownersOf(NAME, { [address]: 'me' })).toStrictEqual({ [address]: 'me' })
  })

  test('may be one of IPv6', () => {
    const address = '/ip6/2001:db8::2/tcp/4001'
    expect(ownersOf(NAME, { [address]: 'b' }, { b: { addrs: [address] } })).toStrictEqual({ [address]: 'b' })
  })

  test('is not needed in an IP family in which the name lists this machine, and its port is closed', () => {
    const used = { [LOOPBACK]: 'me', [OF_B]: undefined }
    const unused = { '/ip6/::1/tcp/4001': undefined, '/ip6/2001:db8::2/tcp/4001': undefined }
    expect(ownersOf(NAME, { ...used, ...unused })).toStrictEqual(used)
  })

  test.each<[string, Answers]>([
    ['may be another machine', { [LOOPBACK]: 'me', '/ip6/2001:db8::2/tcp/4001': undefined }],
    ['is as silent as the first', { [LOOPBACK]: undefined, '/ip6/::1/tcp/4001': undefined }],
  ])('is needed in a second IP family that %s', (_, answers) => {
    expect(ownersOf(NAME, answers)).toStrictEqual(answers)
  })

  test('of a WebSocket is not needed a second time under its name', () => {
    const [place, address] = [`${NAME}/ws`, `${LOOPBACK}/ws`]
    expect(ownersOf(place, { [address]: 'me', [place]: 'me' })).toStrictEqual({ [address]: 'me' })
  })

  test('with a peer id counts for that root', () => {
    const hints = [{ peerId: 'b', addrs: [`${OF_B}/p2p/b`] }]
    expect(seedsAtStart({ hints, places: [] }).addresses).toEqual([{ address: OF_B, peerId: 'b' }])
  })
})

describe('join names all electors', () => {
  test.each<[string, string[], boolean]>([
    ['one name', [NAME], true],
    ['this host’s name', [`/dns/${hostname().toUpperCase()}.example/tcp/4001`], false],
    ['localhost', ['/dns4/localhost/tcp/4001'], false],
    ['one address', [OF_B], false],
    ['one address of IPv6', ['/ip6/2001:db8::2/tcp/4001'], false],
    ['two hosts', ['/dns/b.example/tcp/4001', '/dns/c.example/tcp/4001'], false],
    ['three hosts', [MINE, OF_B, OF_C], true],
  ])('if it is %s: %j, %s', (_, places, nameAll) => {
    expect(seedsAtStart({ hints: [], places }).nameAll).toBe(nameAll)
  })

  test('if a name leads to several roots, even this host’s', () => {
    const place = `/dns/${hostname()}/tcp/4001`
    expect(seedsOf(place, { [MINE]: 'me', [LOOPBACK]: 'me' }).nameAll).toBe(false)
    expect(seedsOf(place, { [MINE]: 'me', [OF_B]: 'b' }).nameAll).toBe(true)
  })
})

test('only a name may be late in listing a root, and only in that root’s first minute', () => {
  const mayBeLate = (place: string, ageMs: number): boolean => seedsOf(place, {}, {}, ageMs).mayBeLate
  expect([mayBeLate(NAME, 59_999), mayBeLate(NAME, 60_000), mayBeLate(OF_B, 0)]).toEqual([true, false, false])
})

test('a name of one or two machines may be an alias of those hosts, but not in Kubernetes', () => {
  const mayBeAlias = (answers: Answers, place = NAME) => seedsOf(place, answers).mayBeAlias
  expect(mayBeAlias({ [OF_B]: 'b' })).toBe(true)
  expect(mayBeAlias({ [OF_B]: 'b', [OF_C]: undefined })).toBe(true)
  expect(mayBeAlias({ [MINE]: 'me', [OF_B]: 'b', [OF_C]: undefined })).toBe(false)
  expect(mayBeAlias({ [OF_B]: 'b' }, OF_B)).toBe(false)
  expect(seedsOf(NAME, { [OF_B]: 'b' }, {}, 0, true).mayBeAlias).toBe(false)
})
