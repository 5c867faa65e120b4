import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { assignChange, undeployChange } from '../../../deploy/policy/changes.ts'
import { caddyfileOf } from '../../../deploy/proxy/caddyfile.ts'
import { hostAddress, type HostLocation } from '../../../deploy/proxy/host-address.ts'
import { importsFile } from '../../../deploy/proxy/local-caddy.ts'
import { SiteReader } from '../../../deploy/proxy/read-sites.ts'
import { type Site, sitesOf } from '../../../deploy/proxy/sites.ts'
import type { Settings } from '../../../deploy/records/deployment.ts'
import { isDomain } from '../../../deploy/records/domains.ts'
import type { HostDeployments } from '../../../deploy/status/merged-deployment.ts'
import { hostNamed } from '../policy/hosts.ts'
import { sentFor } from '../policy/simulation.ts'

const [alpha, beta] = [hostNamed('alpha'), hostNamed('beta')]
const NOWHERE = { isHere: false, announced: [], addresses: [], reached: [], ofOthers: [] }
const WHEN = { stamp: 1, serial: 1 }
const SETTINGS = { port: 3000, health: '/healthz', domains: ['shop.example.com'] }

function running(host: typeof alpha, settings: Settings = SETTINGS, name = 'shop'): HostDeployments {
  const { release } = sentFor({ ...WHEN, id: 'a', release: 'a', version: 'a', by: '', at: 0, outcome: 'passed' })
  const record = { name, serial: 1, hosts: [alpha, beta], plan: assignChange(name, WHEN, [alpha, beta]) }
  return { host, deployments: [{ ...record, current: { ...release, settings }, state: 'running', restarts: 0 }] }
}

function read(
  answers: HostDeployments[],
  before: Site[] = [],
  { isGone = false, warnings = [] as string[] } = {},
): Site[] {
  const addressOf = ({ name }: { name: string }) => ({ address: `${name}.internal` })
  return sitesOf({ answers, addressOf, isGone: () => isGone, warn: (text) => warnings.push(text) }, before)
}

const addresses = (sites: Site[]): string[] => sites.flatMap(({ upstreams }) => upstreams.map(({ address }) => address))
const both = read([running(beta), running(alpha)])

describe('the sites', () => {
  test('have each host that runs a deployment with that domain', () => {
    expect(both).toMatchObject([{ domain: 'shop.example.com', deployment: 'shop', health: { path: '/healthz' } }])
    expect(addresses(both)).toEqual(['alpha.internal', 'beta.internal'])
    expect(read([running(alpha, { port: 3000 })])).toEqual([])
  })

  test('keep a host that reboots, and drop one that stays away', () => {
    expect(read([running(alpha)], both)).toEqual(both)
    expect(addresses(read([running(alpha)], both, { isGone: true }))).toEqual(['alpha.internal'])
  })

  test('list a machine once that has joined anew', () => {
    const sites = read([running(alpha), running(hostNamed('beta', { id: 'a new id' }))], both)
    expect(addresses(sites)).toEqual(['alpha.internal', 'beta.internal'])
  })

  test('stay while no host of theirs answers, and go after an undeploy', () => {
    expect(read([], both, { isGone: true })).toEqual(both)
    expect(read([{ host: hostNamed('gamma'), deployments: [] }], both, { isGone: true })).toEqual(both)
    const plan = undeployChange('shop', { stamp: 2, serial: 2 }, 'all')
    const status = { name: 'shop', serial: 2, hosts: [], plan, state: 'undeployed', restarts: 0 } as const
    expect(read([{ host: alpha, deployments: [status] }], both)).toEqual([])
  })

  test('follow each host through a rollout that changes the port and the health path', () => {
    const [site] = read([running(alpha, { ...SETTINGS, port: 3001, health: '/up' }), running(beta)], both)
    expect([site!.health, site!.upstreams.map(({ port }) => port)]).toEqual([undefined, [3001, 3000]])
  })

  test('leave a domain with its owner if another deployment claims it', () => {
    const warnings: string[] = []
    const sites = read([running(alpha, SETTINGS, 'a-rival'), running(beta)], both, { warnings })
    expect(sites.map(({ deployment }) => deployment)).toEqual(['shop'])
    expect(warnings).toEqual([expect.stringContaining('a-rival')])
  })
})

describe('a lost host is dropped', () => {
  const gamma = hostNamed('gamma')
  const withState = (state: 'running' | 'unhealthy', host = alpha): HostDeployments => ({
    host,
    deployments: [{ ...running(host).deployments[0]!, health: [{ state, restarts: 0 }] }],
  })

  /** Beta is away from the start. @param answersAt the others' answers at each second */
  function secondOfDrop(answersAt: (second: number) => HostDeployments[]): number {
    const clock = vi.spyOn(performance, 'now')
    onTestFinished(() => clock.mockRestore())
    const reader = new SiteReader()
    const locations = new Map([alpha, gamma].map(({ id, name }) => [id, { ...NOWHERE, named: `${name}.internal` }]))
    let sites = read([running(beta), ...answersAt(0)])
    return Array.from({ length: 1_000 }).findIndex((_, second) => {
      clock.mockReturnValue(second * 1_000)
      const hosts = { answers: answersAt(second), locations, silent: [], members: [], others: [] }
      sites = reader.read(hosts, sites, () => {})
      return !addresses(sites).includes('beta.internal')
    })
  }

  test('after a minute while any other is healthy', () => {
    expect(secondOfDrop(() => [withState('unhealthy'), withState('running', gamma)])).toBe(60)
  })

  test('only after an outage has ended, or after ten minutes', () => {
    expect(secondOfDrop((second) => [withState(second > 50 && second <= 90 ? 'unhealthy' : 'running')])).toBe(105)
    expect(secondOfDrop(() => [withState('unhealthy')])).toBe(600)
  })

  test('only some time after the loss of another', () => {
    expect(secondOfDrop((second) => [withState('running'), ...(second < 58 ? [running(gamma)] : [])])).toBe(73)
  })
})

describe('text from the mesh stays data', () => {
  test.each([
    'a.example {\nrespond 1 }',
    'import',
    '{$HOME}.example',
    '*.example.com',
    'a.example:2019',
    'A.example',
    '1.2.3',
    '',
  ])('%j is no domain', (text) => expect(isDomain(text)).toBe(false))

  test('in a health path', () => {
    const text = caddyfileOf([
      { ...both[0]!, health: { path: '/a?b={$SECRET}&c="`\\{env.KEY}', origin: 'https://{$SECRET}' } },
    ])
    expect(text).not.toContain('{$')
    expect(text).toContain('\thealth_uri /a?b=%7B%24SECRET%7D&c=%22%60%5C%7Benv.KEY%7D\n')
  })

  test('in an address', () => {
    const announced = ['/dns4/a {$SECRET}/tcp/1', '/ip4/203.0.113.7/tcp/1']
    expect(hostAddress({ ...NOWHERE, announced }, 'fe80::1%a')).toEqual({
      address: '203.0.113.7',
    })
  })
})

const [PUBLIC, PRIVATE, SHARED] = ['203.0.113.7', '10.203.0.7', '10.204.0.1']
const at = (...ips: string[]): string[] => ips.map((ip) => `/ip4/${ip}/tcp/4001`)

test.each<[string, Partial<HostLocation>, string, string | undefined]>([
  ['its named address', { named: 'beta.lan', reached: at(PRIVATE) }, '::', 'beta.lan'],
  ['a private address where it has answered', { reached: at(PUBLIC, PRIVATE) }, '::', PRIVATE],
  ['a proven address first', { announced: at(PRIVATE, PUBLIC), reached: at(PUBLIC) }, '::', PUBLIC],
  ['no hidden address without proof', { announced: at(PUBLIC), addresses: at(PRIVATE) }, '::', PUBLIC],
  ['no address that another has too', { announced: at(SHARED, PUBLIC), ofOthers: at(SHARED) }, '::', PUBLIC],
  ['no NAT that it shares', { reached: at(PUBLIC), ofOthers: at(PUBLIC) }, '::', undefined],
  ['no public address of the own machine', { isHere: true, addresses: at(PUBLIC) }, '::', '127.0.0.1'],
  ['IPv4 if it listens so', { announced: ['/ip6/2001:db8::7/tcp/1', '/dns4/b.lan/tcp/1'] }, '0.0.0.0', 'b.lan'],
  ['the one address that it listens on', { announced: at(PUBLIC) }, PRIVATE, PRIVATE],
  ['loopback on the own machine', { isHere: true }, '127.0.0.3', '127.0.0.3'],
  ['no loopback on another', { announced: at(PUBLIC) }, '127.0.0.1', undefined],
  ['no relay', { announced: [`/ip4/${PUBLIC}/tcp/1/p2p/relay/p2p-circuit`, ...at('127.0.0.1')] }, '::', undefined],
])('a host is dialled at %s', (_title, location, boundTo, address) => {
  const found = hostAddress({ ...NOWHERE, ...location }, boundTo)
  expect('address' in found ? found.address : undefined).toBe(address)
})

test.each([
  ['import /srv/sites.caddy', true],
  ['\timport "../srv/*.caddy"\r', true],
  ['import /srv/sites.caddy*', true],
  ['# import /srv/sites.caddy', false],
  ['import /srv/other.caddy', false],
])('the line %j imports /srv/sites.caddy: %s', (line, expected) => {
  expect(importsFile(`:80 {\n}\n${line}\n`, '/etc', '/srv/sites.caddy')).toBe(expected)
})
