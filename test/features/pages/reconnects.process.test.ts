// A page outlives every passing failure.
import { afterEach, beforeEach, expect, test } from 'vitest'
import { endSessions } from '../../../index.ts'
import { StoreFailed } from '../../../store.ts'
import { openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { joinMesh } from '../../../web/index.ts'
import { links, SWITCHED } from '../../durable/fixtures/switched-store.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { edit, notes } from './fixtures/notes.ts'
import { openLink } from './link.ts'
import { CAN, captureLog, collect, openService, patiently, userOf } from './support.ts'

let mesh: TestMesh, expectNothingLeft: () => Promise<void>

beforeEach(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh()
  await mesh.startActor('north', { modules: [notes], store: SWITCHED })
})
afterEach(async () => {
  links.clear()
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

test('each reconnect asks the function url for a fresh token, and outlasts its failures', async () => {
  const valid = new Set(['1'])
  const authenticate = (request: Parameters<typeof userOf>[0]) =>
    valid.has(userOf(request)!) ? { user: 'ada', can: CAN } : undefined
  await using service = await openService(mesh, { authenticate })
  let asked = 0
  const url = async () => {
    asked += 1
    if (asked === 2) throw new Error('the token service is down')
    return `${service.url}?user=${asked}`
  }
  using ada = await joinMesh({ url })
  valid.clear()
  valid.add('4')
  await mesh.act(() => endSessions('ada'))
  expect(await ada.entity<typeof notes>('note', 'token').run('edit', 0)).toBe(1)
  expect(asked).toBe(4)

  valid.clear()
  await mesh.act(() => endSessions('ada'))
  await expect.poll(() => ada.status, patiently).toBe('closed')
  expect(asked).toBe(7)
})

test('a failure to join names the cause, and not the token', async () => {
  await using link = await openLink(1)
  link.isOffline = true
  await expect(joinMesh({ url: () => `${link.url}?token=secret` })).rejects.toMatchObject({
    code: 'GATEWAY_UNREACHABLE',
    message: expect.not.stringContaining('secret'),
  })
  const cause = new Error('no token')
  await expect(joinMesh({ url: () => Promise.reject(cause) })).rejects.toMatchObject({ cause })
  await expect(joinMesh({ url: () => undefined as never })).rejects.toThrow('must be a URL')
})

test('after a change of network, a call moves to a new connection without waiting for the old one to time out', async () => {
  await using service = await openService(mesh)
  await using link = await openLink(service.port)
  using ada = await joinMesh({ url: `${link.url}?user=ada` })
  const note = ada.entity<typeof notes>('note', 'moved')
  const watch = collect(note.watch())
  await note.run('edit', 0)
  link.stall()
  // The page would give up on a silent connection only after 20 s.
  await note.with({ timeoutMs: 15_000 }).run('edit', 1)
  expect(watch.seen.at(-1)?.edits).toEqual([0, 1])
  expect(link.connections).toBe(2)
})

test('a connection that is only slow is kept while no other can be made', async () => {
  await using service = await openService(mesh)
  await using link = await openLink(service.port)
  let dials = 0
  const url = () => {
    dials += 1
    return `${link.url}?user=ada`
  }
  using ada = await joinMesh({ url })
  const statuses: string[] = []
  ada.onStatus((status) => statuses.push(status))
  link.isOffline = true
  link.stall()
  const saved = ada.entity<typeof notes>('note', 'slow').run('edit', 0)
  await expect.poll(() => dials, patiently).toBeGreaterThan(2)
  link.resume()
  expect(await saved).toBe(1)
  expect(statuses).toEqual([])
})

test('a watch outlasts a failure of the store that does not look transient', async () => {
  using _log = captureLog()
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  const watch = collect(ada.entity<typeof notes>('note', 'outage').watch())
  await watch.until({ edits: [], items: [] })
  let failures = 0
  const before = () => {
    failures += 1
    throw new StoreFailed('the password is wrong')
  }
  links.set('north', { before })
  await mesh.act(() => endSessions('ada'))
  await expect(ada.entity('note', 'other').watch().next()).rejects.toMatchObject({ cause: { code: 'STORE_FAILED' } })
  await expect.poll(() => failures, patiently).toBeGreaterThan(5)
  links.clear()
  await mesh.act(() => notes.get('outage').run(edit, 1))
  await watch.until({ edits: [1], items: [] })
})
