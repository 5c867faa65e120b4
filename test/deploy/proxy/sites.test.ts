import { describe, expect, test } from 'vitest'
import { assignChange, undeployChange } from '../../../deploy/policy/changes.ts'
import { caddyfileOf } from '../../../deploy/proxy/caddyfile.ts'
import { hostAddress } from '../../../deploy/proxy/host-address.ts'
import { importsFile } from '../../../deploy/proxy/local-caddy.ts'
import { type Site, sitesOf } from '../../../deploy/proxy/sites.ts'
import type { Settings } from '../../../deploy/records/deployment.ts'
import { isDomain } from '../../../deploy/records/domains.ts'
import type { HostDeployments } from '../../../deploy/status/merged-deployment.ts'
import { hostNamed } from '../policy/hosts.ts'
import { sentFor } from '../policy/simulation.ts'

const [alpha, beta] = [hostNamed('alpha'), hostNamed('beta')]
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
    expect(hostAddress(['/dns4/a {$SECRET}/tcp/1', '/ip4/203.0.113.7/tcp/1'], 'fe80::1%a')).toEqual({
      address: '203.0.113.7',
    })
  })
})

test.each([
  [['/ip4/203.0.113.7/tcp/4001', '/ip4/127.0.0.1/tcp/4001'], '::', '203.0.113.7'],
  [['/ip6/2001:db8::7/tcp/4001', '/dns4/beta.example/tcp/4001'], '0.0.0.0', 'beta.example'],
  [['/ip4/203.0.113.7/tcp/4001'], '203.0.113.8', '203.0.113.8'],
  [['/ip4/127.0.0.1/tcp/4001'], '127.0.0.3', '127.0.0.3'],
  [['/ip4/203.0.113.7/tcp/4001'], '127.0.0.1', undefined],
  [['/ip4/203.0.113.7/tcp/4001/p2p/relay/p2p-circuit', '/ip4/127.0.0.1/tcp/4001'], '::', undefined],
])('a host at %j that listens on %s is reached at %s', (multiaddrs, boundTo, address) => {
  const found = hostAddress(multiaddrs, boundTo)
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
