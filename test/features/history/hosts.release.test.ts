import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { currentActor, groupMembers, joinMesh, openNursery } from '../../../index.ts'
import { acceptInvitation } from '../../../admin.ts'
import { explainActor, verifyHistory } from '../../../observe.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { Machine } from '../../support/machine.ts'
import type { Program } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { keepChild, note, price, shop } from './fixtures/shop.ts'
import { openStore, readAll, STUDIO, untilRecorded } from './support.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: deadline(120_000) }
const machine = (name: string): Machine => new Machine(join(runtime.path, name))
const storeOf = ({ state }: Machine): string => join(state, 'studio.kept', 'history', 'v1')
const segmentsOf = (host: Machine, log = '*'): string[] => globSync(join(storeOf(host), 'logs', log, '*.jsonl'))
const stores = (host: Machine, text: string): boolean =>
  segmentsOf(host).some((file) => readFileSync(file).includes(text))

async function up(host: Machine, name: string, ...args: string[]): Promise<Program> {
  const flags = ['--listen', '/ip4/127.0.0.1/tcp/0', '--profile', 'loopback', '--allow-spawn']
  const program = await host.start('up', '--name', name, ...flags, ...args)
  await program.waitForLine(ROOT_IS_UP, 30_000)
  return program
}

/** Starts the first host, and lets this process join its mesh. */
async function found(host: Machine, ...args: string[]): Promise<{ peer: Program; invitation: string }> {
  const peer = await up(host, 'berlin', ...args)
  const address = (await peer.waitForLine('/ip4/127.0.0.1/')).trim()
  const invitation = await host.run('invite', '--address', address, '--uses', '5')
  await acceptInvitation(invitation)
  return { peer, invitation }
}

async function stop(...peers: Program[]): Promise<void> {
  for (const peer of peers) peer.kill('SIGTERM')
  for (const peer of peers) await peer.waitForExit()
}

async function untilHosts(count: number): Promise<void> {
  await eventually('the hosts are known', () => groupMembers('greenroom:hosts').length === count)
}

test('causes cross hosts, and copies explain a host that is gone for good', LONG, async () => {
  const [berlin, paris] = [machine('berlin'), machine('paris')]
  const { peer, invitation } = await found(berlin)
  const lost = await up(paris, 'paris', '--join', invitation)
  const mesh = await joinMesh({ ...STUDIO, history: true })
  try {
    await untilHosts(2)
    const failing = openNursery(async (nursery) => {
      await nursery.runInActor({ name: 'opera', on: 'paris' }, keepChild, 'chorus')
      await untilRecorded({ types: ['child is up'] })
      await nursery.runInActor({ name: 'miner', on: 'berlin' }, price, 'gold')
    })
    await expect(failing).rejects.toThrow('no price for gold')
    const losing = openNursery(async (nursery) => {
      await (await nursery.startActor('clerk', { modules: [shop], on: 'paris' })).run(note, 'last words')
      await eventually('berlin has a copy', () => stores(berlin, 'last words'))
      await eventually(
        'each log has two copies',
        async () => (await verifyHistory()).logs.map(({ copies }) => copies).join() === '2,2,2',
      )
      const target = groupMembers('greenroom:hosts').find(({ name }) => name === 'paris')!
      const { events, self } = currentRuntime()
      events.emit({ type: 'act', act: 'fault', what: 'kill', by: { ...self, observer: false }, target })
      lost.kill()
    })
    await expect(losing).rejects.toThrow('clerk')
    await lost.waitForExit()
    rmSync(paris.home, { recursive: true, maxRetries: 5 })
    await untilHosts(1)
    expect((await explainActor('clerk')).cause).toMatchObject({ act: 'fault', subject: { name: 'paris' } })
    const { entries, gaps } = await readAll()
    expect(gaps).toMatchObject([{ missing: 'unreachable', why: expect.stringContaining('read from a copy') }])
    expect(entries.map(({ id }) => id)).toEqual([...new Set(entries.map(({ id }) => id))].sort())
  } finally {
    await mesh.leave()
  }
  await stop(peer)
  // With no mesh running, one machine's files hold the whole chain.
  expect(await berlin.run('why', 'chorus')).toMatch(/first cause: miner .* no price for gold/)
  expect(await berlin.run('history', '--type', 'last words,claimed', '--since', '1h')).toMatch(
    /^.*clerk .* recorded last words$/,
  )
})

test('verify names a host that cut its log short, or rewrote it with the right key', LONG, async () => {
  const berlin = machine('berlin')
  const { peer } = await found(berlin)
  const store = await openStore()
  await store.add('paid 100')
  const before = readFileSync(store.segment)
  await store.add('paid 200')
  {
    await using _ = await joinMesh({ ...STUDIO, history: true })
    await eventually('berlin has a copy', () => stores(berlin, 'paid 200'))
  }
  expect(await verifyHistory(STUDIO)).toMatchObject({ ok: true })

  writeFileSync(store.segment, before)
  expect((await verifyHistory(STUDIO)).problems).toMatchObject([{ missing: 'rewritten', first: 2 }])
  await store.add('paid 2')
  expect(await greenroom('history', '--verify', '--mesh', 'studio')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('rewrote its past: it signed two versions of entry 2,'),
  })
  {
    await using _ = await joinMesh({ ...STUDIO, history: true })
    await eventually('berlin has the new version too', () => stores(berlin, '"paid 2"'))
  }
  expect(stores(berlin, 'paid 200')).toBe(true)

  peer.kill('SIGSTOP')
  expect((await readAll({ ...STUDIO, timeoutMs: 200 })).gaps).toContainEqual(
    expect.objectContaining({ why: expect.stringContaining("only this machine's files") }),
  )
  peer.kill('SIGCONT')
  await stop(peer)
})

test('a silent root is recorded as suspected and then as dead', LONG, async () => {
  const { peer } = await found(machine('berlin'))
  {
    await using _ = await joinMesh({ ...STUDIO, name: 'paris', profile: 'loopback', history: true })
    await untilHosts(1)
    peer.kill('SIGSTOP')
    await eventually('berlin is gone', () => groupMembers('greenroom:hosts').length === 0, 30_000)
    const { entries } = await readAll({ types: ['suspected', 'down'] }).finally(() => peer.kill('SIGCONT'))
    expect(entries.filter(({ subject }) => subject?.name === 'berlin').slice(-2)).toMatchObject([
      { type: 'suspected', by: { name: 'paris' } },
      { type: 'down', what: 'dead' },
    ])
  }
  await stop(peer)
})

test('a host without history runs actors for a root with history, and is named as missing', LONG, async () => {
  const { peer } = await found(machine('berlin'), '--no-history')
  {
    await using _ = await joinMesh({ ...STUDIO, history: true })
    await untilHosts(1)
    const failing = openNursery(async (nursery) => {
      await nursery.startActor('clerk', { on: 'berlin' })
      price('gold')
    })
    await expect(failing).rejects.toThrow(/^no price for gold$/)
    expect(await explainActor('clerk')).toMatchObject({
      cause: { why: 'RangeError: no price for gold' },
      gaps: [{ missing: 'off', why: expect.stringContaining('berlin') }],
    })
  }
  await stop(peer)
})

test('offering a copy to a root without history is not a failed call', LONG, async () => {
  const { peer } = await found(machine('berlin'), '--no-history')
  {
    await using _ = await joinMesh({ ...STUDIO, history: true })
    const made = () => currentActor().stats().made
    await eventually('the offer is answered', () => made().succeeded + made().failed > 0, 30_000)
    expect(made().failed).toBe(0)
  }
  await stop(peer)
})
