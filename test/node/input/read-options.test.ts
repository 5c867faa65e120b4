import { expect, test } from 'vitest'
import * as admin from '../../../admin.ts'
import * as greenroom from '../../../index.ts'
import * as observe from '../../../observe.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { film, hi } from '../../testing/fixtures/film.ts'

expectNothingLeft()

test('everything that takes options refuses an unknown option, and a wrong type for each known one, by name', async () => {
  await using mesh = await openTestMesh()
  const { portal } = await mesh.startActor('frank', { modules: [film] })
  let typo = { tiemout: 1 } as never
  const placed = (): never => ({ where: {}, ...(typo as object) }) as never
  await mesh.act(async () => {
    await using observer = await greenroom.observeMesh()
    const [member] = await observer.members()
    await greenroom.openNursery(async (nursery) => {
      const takers: [string, () => unknown][] = [
        ['run: use name, mesh', () => greenroom.run(() => 1, typo)],
        ['joinMesh: use name, mesh', () => greenroom.joinMesh(typo)],
        ['openNursery: use strategy, maxRestarts', () => greenroom.openNursery(() => 1, typo)],
        ['backoff: use firstMs or maxMs', () => greenroom.openNursery(() => 1, { backoff: typo })],
        ['startActor: use modules, restart', () => nursery.startActor('one', typo)],
        ['limits: use memoryMb, cpuSeconds or nice', () => nursery.startActor('one', { limits: typo })],
        ['on: use id, where or name', () => nursery.startActor('one', { on: placed() })],
        ['runInActor: use name, on', () => nursery.runInActor({ name: 'one', ...(typo as object) }, hi)],
        ['start: use restart', () => nursery.start(() => 1, typo)],
        ['portal.with: use signal, timeoutMs, retry or graceMs', () => portal.with(typo)],
        ['portal.cancelActor: use reason', () => portal.cancelActor(typo)],
        ['fanOut: use buffer', () => greenroom.fanOut((async function* () {})(), typo)],
        ['subscribe: use onLag', () => greenroom.fanOut((async function* () {})()).subscribe(typo)],
        ['a look-up: use where', () => greenroom.findActors('frank', placed())],
        ['a look-up: use where', () => greenroom.waitForActor(placed())],
        ['a broadcast: use name, group, where or timeoutMs', () => greenroom.broadcast(typo, hi)],
        ['claim: use wait', () => greenroom.claim('part', typo)],
        ['arbiter: use quorum, resetAfterMs or stateDir', () => greenroom.joinMesh({ arbiter: typo })],
        ['allowSpawn: use directory, maxActors', () => greenroom.joinMesh({ allowSpawn: typo })],
        ['runOnArbiter: use name', () => greenroom.runOnArbiter(film, typo)],
        ['banMember: use reason', () => admin.banMember('thief', typo)],
        ['rotateSecret: use overlapMs', () => admin.rotateSecret(typo)],
        [
          'invite: use expiresInMs, uses, maxConnections, maxCalls, maxBytesPerSecond, can or addresses',
          () => greenroom.invite('studio', typo),
        ],
        ['acceptInvitation: use mesh', () => admin.acceptInvitation('greenroom:', typo)],
        ['setLogLevel: use forMs', () => observe.setLogLevel(portal, 'warn', typo)],
        ['describeTree: use timeoutMs', () => observe.describeTree(typo)],
        ['readVitals: use roundTripMs or brief', () => observe.readVitals(portal, typo)],
        ['discovery.snapshot: use limit or after', () => observe.discovery.snapshot(typo)],
        ['observeMesh: use name, mesh or join', () => greenroom.observeMesh(typo)],
        ['snapshot: use limit or after', () => observer.snapshot(typo)],
        ['a look-up: use where', () => observer.members(typo)],
        ['trees: use timeoutMs', () => observer.trees(typo)],
        ['events: use recent, follow, actors or timeoutMs', () => observer.events(typo)],
        ['logs: use recent, follow, actors, timeoutMs or level', () => observer.logs(typo)],
        ['setLogLevel: use where or forMs', () => observer.setLogLevel('warn', typo)],
        ['cancel: use reason', () => observer.cancel(member!, typo)],
        ['kill: use reason', () => observer.kill(member!, typo)],
        ['startActor: use mesh, join, identity, modules, statespace', () => mesh.startActor('two', typo)],
      ]
      for (const [said, take] of takers) {
        typo = { tiemout: 1 } as never
        const refusal = await failureOf((async () => await take())())
        expect(refusal).toMatchObject({
          code: 'INVALID_ARGUMENT',
          message: expect.stringContaining(`'tiemout' is not an option of ${said}`) as string,
        })
        for (const name of (refusal as Error).message.split(': use ')[1]!.split(/, | or /)) {
          typo = { [name]: 7n } as never
          expect(await failureOf((async () => await take())())).toMatchObject({
            code: 'INVALID_ARGUMENT',
            message: expect.stringContaining(name === 'logLevel' ? 'log level' : name) as string,
          })
        }
      }
      expect(await portal.with({ timeoutMs: undefined as never }).run(hi)).toBe('Hi my name is frank')
      expect(() => portal.with(100 as never)).toThrow('the options of portal.with must be an object, got 100')
      expect(nursery.report.children).toEqual([])
    })
  })
})

test.each([
  [{ identity: 'keep' }, "identity 'keep' is unknown: use one of fresh, kept"],
  [{ allowSpawn: { maxActors: '8' } }, "allowSpawn.maxActors must be a number, got the string '8'"],
  [{ mdns: 'lan' }, "mdns must be true or false, got 'lan'"],
  [{ allowDebug: 'off' }, "allowDebug must be true or false, got 'off'"],
  [{ listen: 4001 }, "listen takes addresses as strings, such as 'host:4001' or ':4001', got 4001"],
  [{ mesh: 'studio\r' }, "mesh 'studio\\r' cannot be used"],
])('%j is refused with what is wrong', async (options, message) => {
  await expect(greenroom.joinMesh(options as never)).rejects.toThrow(message)
})

test('null, false and inherited options are accepted', async () => {
  const defaults: object = Object.create({ name: 'frank' }) as object
  const options = Object.assign(defaults, { mesh: null, profile: null, identity: false, modules: [film] })
  await using _mesh = await greenroom.joinMesh(options as never)
  const portal = await greenroom.waitForActor('frank')
  expect(await portal.run(hi)).toBe('Hi my name is frank')
})
