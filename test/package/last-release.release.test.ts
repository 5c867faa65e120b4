// A mesh is upgraded one machine at a time, so this build and the last release must share all of it.
// Isolated: it loads a second copy of greenroom/web.
import { randomBytes } from 'node:crypto'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test, vi } from 'vitest'
import { groupMembers, run, type RunOptions, waitForActor } from '../../index.ts'
import { GREENROOM_VERSION } from '../../node/system/version.ts'
import { discovery } from '../../observe.ts'
import * as ourWeb from '../../web/index.ts'
import { freePort, Site } from '../deploy/site.ts'
import { closePorts, whyNoFirewall } from '../hosts/support/firewall.ts'
import { startMachines } from '../hosts/support/machines.ts'
import { shareSecret } from '../hosts/support/member.ts'
import { type Host, whyNoNetwork } from '../hosts/support/network.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { deadline } from '../support/headroom.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { LAST_RELEASE, lastReleaseBuild, lastReleaseFixture } from '../support/last-release.ts'
import { startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { type Program, type ProgramOptions, startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import {
  AT_ONCE,
  exercise,
  jobs,
  listen,
  type notes,
  publish,
  servePages,
  startJobs,
  take,
} from './fixtures/mixed-member.ts'
import { BankMachine, outputOf, stop } from './support/bank-machine.ts'
import { asPackage } from './support/builds.ts'

type Build = 'old' | 'new'

const folder = useRuntimeDir()
expectNothingLeft()
vi.setConfig({ testTimeout: INSTALL_MS })

const MEMBER = new URL('fixtures/mixed-member.ts', import.meta.url)
const MESH = { mesh: 'mixed', profile: 'lan', logLevel: 'error' } as const
const BOTH_ORDERS: [Build, Build][] = [
  ['old', 'new'],
  ['new', 'old'],
]
const patiently = { timeout: deadline(45_000), interval: 100 }

/** What `exercise` returns for an actor. */
const exercised = (name: string): object => ({
  name,
  smallItems: 3_000,
  largeItems: 13_500_000,
  streamedArgumentAndLargeResult: 13_500_000,
  mirrored: ['hello'],
  error: ['RangeError', 'SOLD_OUT'],
})

/** Starts a root that is named after its build, unless the options name it. Disposal stops it in order. */
async function startMember(
  build: Build,
  options: RunOptions = {},
  { args = [], ...place }: ProgramOptions = {},
): Promise<Program> {
  const file = build === 'old' ? await lastReleaseFixture(MEMBER) : MEMBER
  const json = JSON.stringify({ ...MESH, name: build, ...options })
  const member = await startProgram(file, { ...place, args: [json, ...args], fromModules: build === 'old' })
  await member.waitForLine('serving', 60_000)
  return { ...member, [Symbol.asyncDispose]: async () => await stop(member) }
}

test.for(BOTH_ORDERS)(
  'calls, streams, topics and claims pass when %s is the arbiter and %s follows it',
  async ([first, second]) => {
    await using arbiter = await startMember(first)
    await using _other = await startMember(second)
    await run(async () => {
      const [a, b] = [await waitForActor(first), await waitForActor(second)]
      for (const [from, to] of [
        [a, b],
        [b, a],
      ] as const) {
        for (const name of [to.name, `${to.name} child`])
          expect(await from.run(exercise, name)).toEqual(exercised(name))

        await using heard = to.run(listen, from.name)
        expect((await heard.next()).value).toBe('subscribed')
        await from.run(publish, from.name, 'hello')
        expect((await heard.next()).value).toBe('hello')

        await from.run(take, from.name)
        await expect(to.run(take, from.name)).rejects.toMatchObject({ cause: { code: 'NAME_TAKEN' } })
      }

      expect(discovery.snapshot().arbiter?.name).toBe(first)
      await stop(arbiter)
      await expect.poll(() => discovery.snapshot().arbiter?.name, patiently).toBe(second)
      await expect.poll(() => b.run(take, first), patiently).toBeUndefined()
      await expect(take(second)).rejects.toMatchObject({ code: 'NAME_TAKEN' })
    }, MESH)
  },
)

test.for(BOTH_ORDERS)(
  'a page of %s calls and watches at a server of %s, with replicas of both',
  async ([ofPage, ofServer]) => {
    const oldWeb = pathToFileURL(join(await lastReleaseBuild(), 'web/index.ts')).href
    const web = ofPage === 'new' ? ourWeb : ((await import(oldWeb)) as typeof ourWeb)
    const store = `sqlite:${join(folder.path, 'notes.db')}`
    await using _old = await startMember('old', { store })
    await using _new = await startMember('new', { store })
    await run(async () => {
      await expect.poll(() => groupMembers('entity:note'), patiently).toHaveLength(2)
      await using urls = (await waitForActor(ofServer)).run(servePages)
      using page = await web.joinMesh({ url: (await urls.next()).value as string })
      const replicas = new Set<string>()
      for (let key = 0; replicas.size < 2 && key < 100; key++) replicas.add(await editAndWatch(page, String(key)))
      expect(replicas).toEqual(new Set(['old', 'new']))
    }, MESH)
  },
)

/** Returns the name of the key's replica. */
async function editAndWatch(page: ourWeb.WebMesh, key: string): Promise<string> {
  const note = page.entity<typeof notes>('note', key)
  // A page gets only the differences of so large a state.
  const texts = ['long'.repeat(1_000), 'a', 'b', 'c']
  const replica = await note.run('edit', texts[0]!)
  let edits: Promise<unknown> | undefined
  for await (const state of note.watch()) {
    edits ??= Promise.all(texts.slice(1).map((text) => note.run('edit', text)))
    expect(state).toEqual(texts.slice(0, state.length).map((text) => `ada: ${text}`))
    if (state.length === texts.length) break
  }
  await edits
  await expect(note.run('edit', '')).rejects.toMatchObject({ cause: { message: 'that edit is not possible' } })
  return replica
}

test.for(['old', 'new'] as const)('a relay of %s carries calls between both builds', async (ofRelay, { skip }) => {
  const reason = whyNoNetwork()
  skip(reason !== undefined, reason)
  using machines = startMachines(3)
  const [hub, left, right] = machines.hosts as [Host, Host, Host]
  skip(whyNoFirewall(hub) !== undefined, 'needs nftables')
  shareSecret(
    MESH.mesh,
    machines.hosts.map((host) => machines.env(host)['XDG_RUNTIME_DIR']!),
    randomBytes(32),
  )
  for (const host of [left, right]) closePorts(host, 'drop')
  const on = (host: Host): ProgramOptions => ({ command: host.command, env: machines.env(host) })
  const throughHub = { join: [`${hub.address}:4001`] }

  await using _relay = await startMember(ofRelay, { name: 'hub', listen: ['0.0.0.0:4001'] }, on(hub))
  await using old = await startMember('old', throughHub, { ...on(left), args: ['new'] })
  await using ours = await startMember('new', throughHub, { ...on(right), args: ['old'] })
  for (const [member, peer] of [
    [old, 'new'],
    [ours, 'old'],
  ] as const)
    expect(JSON.parse(await member.waitForLine(/^\[\{/, 60_000))).toEqual([exercised(peer), exercised(`${peer} child`)])
})

describe.skipIf(whyNoPostgres() !== undefined)('on PostgreSQL', () => {
  test.for(BOTH_ORDERS)('a queue keeps its limit while it passes from %s to %s', async ([first, second]) => {
    await using postgres = await startPostgres({ fsync: false })
    const keysOf = (name: string): string[] =>
      ['acme', 'zenith'].flatMap((tenant) => Array.from({ length: 25 }, (_, at) => `${tenant}/${name}${at}`))
    const startAt = async (build: Build, name: string): Promise<void> =>
      await (await waitForActor(build)).run(startJobs, keysOf(name), folder.path)
    const untilDone = (count: number) =>
      expect.poll(() => jobs.count({ where: { status: 'done' } }), patiently).toBe(count)

    const gate = join(folder.path, 'gate')

    await using resident = await startMember(first, { store: postgres.url })
    await run(async () => {
      await startAt(first, 'early')
      await expect.poll(readWitness, patiently).toHaveLength(3)
      // The first replica is full, so the fourth slot goes to the second.
      await using _newcomer = await startMember(second, { store: postgres.url })
      await startAt(second, 'late')
      await expect
        .poll(() => readWitness().map(({ replica }) => replica), patiently)
        .toEqual([first, first, first, second])
      writeFileSync(gate, '')
      await untilDone(100)

      // The stop interrupts the jobs that wait at the gate, so none can end without its commit.
      rmSync(gate)
      await startAt(first, 'last')
      await expect.poll(() => readWitness().filter(({ key }) => key.includes('last')), patiently).toHaveLength(4)
      await stop(resident)
      writeFileSync(gate, '')
      await untilDone(150)
    }, MESH)

    const events = readWitness()
    const ended = events.filter(({ type }) => type === 'end').map(({ key }) => key)
    expect(ended.toSorted()).toEqual(['early', 'late', 'last'].flatMap(keysOf).toSorted())
    expect(mostAtOnce(events)).toBe(AT_ONCE)
  })

  test('replicas of both builds serve one store with its timers and sends, and each build calls both', async () => {
    await using postgres = await startPostgres({ fsync: false })
    const [old, ours] = [await newMachine('old', 'old'), await newMachine('new', 'new')]
    await using root = await old.up('alpha')
    await ours.greenroom('join', await old.greenroom('invite', '--address', root.address))
    await using _old = await old.startReplica('old', postgres.url)
    await using _new = await ours.startReplica('new', postgres.url)

    const caller = fixtureScript(new URL('fixtures/bank/caller.ts', import.meta.url))
    const outcome = { inTurn: [1, 2, 3, 4], repeated: [14, 14], cents: 54 }
    for (const [keyPrefix, machine] of Object.entries({ old, ours })) {
      const output = await outputOf(await machine.start(machine.write('caller.js', caller), [keyPrefix]))
      expect(JSON.parse(output)).toEqual({ served: [outcome, outcome], nested: [154, 154], deferred: [3154, 3154] })
    }
  })
})

interface JobEvent {
  readonly type: string
  readonly key: string
  readonly replica: string
}

function readWitness(): JobEvent[] {
  const lines = readFileSync(join(folder.path, 'witness'), { encoding: 'utf8', flag: 'a+' }).split('\n').slice(0, -1)
  return lines.map((line) => {
    const [type = '', key = '', replica = ''] = line.split(' ')
    return { type, key, replica }
  })
}

/** The most jobs of one tenant that have run at the same time. */
function mostAtOnce(events: readonly JobEvent[]): number {
  const running = new Map<string, number>()
  let most = 0
  for (const { type, key } of events) {
    const [tenant = ''] = key.split('/')
    running.set(tenant, (running.get(tenant) ?? 0) + (type === 'begin' ? 1 : -1))
    most = Math.max(most, running.get(tenant)!)
  }
  return most
}

async function newMachine(name: string, build: Build): Promise<BankMachine> {
  return new BankMachine(join(folder.path, name), await asPackage(build === 'old' ? LAST_RELEASE.version : undefined))
}

describe.for(BOTH_ORDERS)('the command of %s on a host of %s', ([ofLaptop, ofHost]) => {
  const release = ofHost === 'old' ? LAST_RELEASE.version : GREENROOM_VERSION

  async function withLaptop(use: (laptop: BankMachine) => Promise<void>): Promise<void> {
    const [laptop, host] = [await newMachine('laptop', ofLaptop), await newMachine('alpha', ofHost)]
    await using root = await host.up('alpha')
    await laptop.greenroom('join', await host.greenroom('invite', '--address', root.address))
    await use(laptop)
  }

  test('ships, deploys, rolls back, restarts and undeploys a file', async () => {
    await withLaptop(async (laptop) => {
      laptop.writeBank('one')
      laptop.write('main.js', fixtureScript(new URL('fixtures/bank/shipper.ts', import.meta.url)))
      expect(JSON.parse(await laptop.greenroom('run', '--ship', 'main.js'))).toEqual({ edition: 'one', release })

      await laptop.greenroom('deploy', 'bank.js', '--on', 'alpha', '--trial', '0')
      laptop.writeBank('two')
      await laptop.greenroom('deploy', 'bank.js', '--trial', '0')
      expect(await laptop.call('bank#about')).toEqual({ edition: 'two', release })
      await laptop.greenroom('deploy', 'bank', '--rollback')
      await laptop.greenroom('restart', 'bank')
      expect(await laptop.call('bank#about')).toEqual({ edition: 'one', release })
      await laptop.greenroom('undeploy', 'bank')
      expect(await laptop.deployments()).toEqual([])
    })
  })

  test('deploys a folder with a variable and a trial, and rolls it back', async () => {
    await withLaptop(async (laptop) => {
      const site = new Site(folder.path, await freePort())
      const answers = async (): Promise<string[]> => [
        await site.get(),
        (JSON.parse(await site.get('/env')) as { A: string }).A,
      ]
      await laptop.greenroom('deploy', site.write('one'), ...site.flags, '--env', 'A=1', '--trial', '1s')
      await laptop.greenroom('deploy', site.write('two'), '--env', 'A=2')
      expect(await answers()).toEqual(['two', '2'])
      await laptop.greenroom('deploy', 'site', '--rollback', ...(ofLaptop === 'old' ? [] : ['--restore-env']))
      expect(await answers()).toEqual(['one', '1'])
    })
  })
})
