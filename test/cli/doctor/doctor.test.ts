import { totalmem } from 'node:os'
import { describe, expect, test, vi } from 'vitest'
import { worstOf } from '../../../cli/commands/doctor.ts'
import type { Finding } from '../../../cli/kit/views/finding.ts'
import {
  judgeMachine,
  LEAST_FREE_SHARE,
  LEAST_OPEN_FILES,
  type MachineFacts,
  MOST_LATE_MS,
  MOST_LOAD,
  readMachine,
} from '../../../cli/doctor/machine.ts'
import {
  BROKEN_LOOP_LATE_MS,
  BROKEN_SKEW_MS,
  judgeMesh,
  MANY_CONNECTIONS,
  type MeshFacts,
  MOST_LOOP_LATE_MS,
  MOST_SKEW_MS,
  type RootFacts,
} from '../../../cli/doctor/mesh.ts'

const WELL: MachineFacts = {
  node: '26.0.0',
  openFiles: LEAST_OPEN_FILES,
  freeShare: 0.5,
  loadPerProcessor: 1,
  lateMs: 1,
  runtime: { path: '/run/user/1/greenroom-1', wrong: undefined },
  state: { path: '/home/one/.local/state/greenroom', wrong: undefined },
  contextsWrong: undefined,
  outward: ['192.0.2.1'],
  mesh: { name: 'stage', joined: true, programs: 1 },
  port: undefined,
}

function findings(judged: readonly Finding[], check: string): string[] {
  return judged.filter((one) => one.check === check).map(({ severity }) => severity)
}

test('a machine that is well has no finding', () => {
  expect(worstOf(judgeMachine(WELL))).toBe('ok')
})

test('memory that the system can reclaim counts as free', async () => {
  using _available = vi.spyOn(process, 'availableMemory').mockReturnValue(totalmem())
  expect((await readMachine(undefined, undefined)).freeShare).toBe(1)
})

test.each<[string, string, Partial<MachineFacts>]>([
  ['files', 'warning', { openFiles: LEAST_OPEN_FILES - 1 }],
  ['memory', 'warning', { freeShare: LEAST_FREE_SHARE / 2 }],
  ['load', 'warning', { loadPerProcessor: MOST_LOAD + 1 }],
  ['timers', 'warning', { lateMs: MOST_LATE_MS + 1 }],
  ['directory', 'problem', { runtime: { ...WELL.runtime, wrong: 'other users can get at it' } }],
  ['state', 'warning', { state: { ...WELL.state, wrong: 'EROFS' } }],
  ['contexts', 'problem', { contextsWrong: 'it cannot be read' }],
  ['interfaces', 'note', { outward: [] }],
  ['mesh', 'problem', { mesh: { name: 'stage', joined: false, programs: 0 } }],
  ['port', 'warning', { port: { number: 4001, taken: 'listen EADDRINUSE' } }],
])('%s is a %s when it is wrong, with a remedy', (check, severity, wrong) => {
  const judged = judgeMachine({ ...WELL, ...wrong }).filter((one) => one.severity !== 'ok')
  expect(judged).toMatchObject([{ check, severity, remedy: expect.stringMatching(/\w{4}/) as string }])
})

function root(name: string, more: Partial<RootFacts> = {}, vitals: object = {}): RootFacts {
  const member = { name, id: `id-of-${name}`, status: 'up', addresses: ['/ip4/192.0.2.1/tcp/4001'], parent: null }
  const well = {
    name,
    host: 'here',
    pid: 7,
    connections: [],
    leftOut: 0,
    eventLoop: { delayMs: { p99: 1 } },
    discovery: { stretch: 1, heard: 1 },
    versions: { greenroom: '1.0.0' },
  }
  return {
    member,
    vitals: { ...well, ...vitals },
    silent: undefined,
    rttMs: 1,
    skew: { ms: 0, error: 1 },
    dials: [],
    ...more,
  } as unknown as RootFacts
}

function mesh(roots: readonly RootFacts[], snapshot: object = {}): MeshFacts {
  const arbiter = { name: 'a', id: 'id-of-a', term: 2 }
  const well = { arbiter, election: { term: 2, mode: 'elastic' }, suspicions: [], counts: { lost: 0 }, counters: {} }
  return { snapshot: { ...well, ...snapshot }, roots, host: 'here', joined: false } as unknown as MeshFacts
}

describe('a mesh', () => {
  test('that is well has no finding', () => {
    expect(worstOf(judgeMesh(mesh([root('a'), root('b')])))).toBe('ok')
  })

  test.each<[string, string, RootFacts]>([
    ['reachability', 'problem', root('b', { vitals: undefined, silent: 'no answer within 1000 ms' })],
    ['reachability', 'note', root('b', { vitals: undefined, silent: 'the right see is missing', isRefused: true })],
    ['clock', 'warning', root('b', { skew: { ms: -MOST_SKEW_MS - 20, error: 10 } })],
    ['clock', 'problem', root('b', { skew: { ms: BROKEN_SKEW_MS + 20, error: 10 } })],
    ['event loop', 'warning', root('b', {}, { eventLoop: { delayMs: { p99: MOST_LOOP_LATE_MS + 1 } } })],
    ['event loop', 'problem', root('b', {}, { eventLoop: { delayMs: { p99: BROKEN_LOOP_LATE_MS + 1 } } })],
    ['trust', 'warning', root('b', {}, { discovery: { stretch: 3, heard: 0.2 } })],
    ['connections', 'warning', root('b', {}, { leftOut: MANY_CONNECTIONS })],
    ['versions', 'warning', root('b', {}, { versions: { greenroom: '2.0.0' } })],
    ['addresses', 'note', root('b', { dials: [{ address: '/ip4/192.0.2.1/tcp/1', failed: 'ECONNREFUSED' }] })],
    [
      'addresses',
      'note',
      root('b', {
        dials: [
          { address: 'x', failed: 'ECONNREFUSED' },
          { address: 'y', failed: undefined },
        ],
      }),
    ],
  ])('%s is a %s when it is wrong with a root', (check, severity, wrong) => {
    const judged = judgeMesh(mesh([root('a'), wrong])).filter((one) => one.severity !== 'ok')
    expect(judged).toMatchObject([{ check, severity, remedy: expect.stringMatching(/\w{4}/) as string }])
  })

  test('that this machine has joined has somebody on another one', () => {
    const joined = (...roots: RootFacts[]): string[] =>
      findings(judgeMesh({ ...mesh(roots), joined: true, programs: 2 }), 'company')
    expect(joined(root('a'), root('b'))).toEqual(['warning'])
    expect(joined(root('a'), root('b', {}, { host: 'there' }))).toEqual([])
    // The third root is on a machine of the same name.
    expect(joined(root('a'), root('b'), root('c'))).toEqual([])
  })

  test('says who is reached through whom, unless there is a direct connection too', () => {
    const ref = (name: string) => ({ name, id: `id-of-${name}` })
    const relayed = (name: string) => ({ peer: ref(name), relayed: true, relay: ref('hub') })
    const connections = [relayed('b'), relayed('c'), relayed(''), { peer: ref('c'), relayed: false }]
    const routes = judgeMesh(mesh([root('a', {}, { connections })])).filter(({ check }) => check === 'routes')
    expect(JSON.stringify(routes)).toMatch(/"a \([^)]+\) reaches b \([^)]+\) through hub /)
    expect(routes).toHaveLength(1)
  })

  test('is told that it has one elector only if it has several machines, and none are declared', () => {
    const severities = (host: string, electors: string[], mode = 'elastic'): string[] =>
      findings(judgeMesh(mesh([root('a'), root('b', {}, { host })], { election: { mode, electors } })), 'arbiter')
    expect(severities('there', ['a'])).toEqual(['note'])
    expect(severities('here', ['a'])).toEqual(['ok'])
    expect(severities('there', ['a', 'b', 'c'])).toEqual(['ok'])
    expect(severities('there', ['a'], 'quorum')).toEqual(['ok'])
  })

  test('without an arbiter is broken, and suspicions and losses are told', () => {
    expect(findings(judgeMesh(mesh([], { arbiter: null })), 'arbiter')).toEqual(['problem'])
    const suspicions = [{ accused: { name: 'b', id: 'x' }, by: [{ name: '', id: 'y' }], forMs: 1, inMs: 1 }]
    const judged = judgeMesh(mesh([], { suspicions, counts: { lost: 2 } }))
    expect([findings(judged, 'suspicions'), findings(judged, 'lost')]).toEqual([['warning'], ['note']])
  })
})
