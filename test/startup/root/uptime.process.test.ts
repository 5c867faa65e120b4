import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { currentActor, joinMesh, openNursery } from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { cancelSibling, hasLostRelay, isRelayed, remembersCancel, uptime, watchRelay } from './fixtures/uptime.ts'
import { RELAYING } from './support/relaying.ts'

useRuntimeDir()
expectNothingLeft()

const modules = [uptime]
const patiently = { timeout: deadline(25_000) }

async function reservations(): Promise<number> {
  const [response] = (await once(get(currentActor().metricsUrl!, { agent: false }), 'response')) as [IncomingMessage]
  return Number(/^\w+_server_reservations_total (\d+)/m.exec(await text(response))?.[1])
}

test('a child takes its lost relay reservation again, and frees it when it ends', async () => {
  await using _mesh = await joinMesh({ ...RELAYING, metrics: '127.0.0.1:0' })
  await openNursery(async (nursery) => {
    const child = await nursery.startActor('child', { modules })
    await expect.poll(() => child.run(isRelayed), patiently).toBe(true)
    await child.run(watchRelay)
    const connection = await currentRuntime().network.connect(child.id, [])
    connection.abort(new Error('lost'))
    await expect.poll(() => child.run(hasLostRelay), patiently).toBe(true)
    await expect.poll(reservations, patiently).toBe(1)
    await expect.poll(() => child.run(isRelayed), patiently).toBe(true)
    await child.cancelActor()
    await expect.poll(reservations, patiently).toBe(0)
  })
})

test('an actor forgets a sibling that it has cancelled', async () => {
  await using _mesh = await joinMesh()
  await openNursery(async (nursery) => {
    const first = await nursery.startActor('first', { modules })
    const second = await nursery.startActor('second', { modules })
    await second.run(cancelSibling, 'first')
    await expect.poll(() => second.run(remembersCancel, first.id), patiently).toBe(false)
    nursery.cancel()
  })
})

test('a run() that has ended is garbage collected', async () => {
  const root = await startProgram(new URL('fixtures/repeated-runs.ts', import.meta.url), { nodeArgs: ['--expose-gc'] })
  expect(await root.waitForExit(25_000)).toEqual({ code: 0, signal: null })
  expect(JSON.parse(root.stdout.at(-1)!)).toEqual({ tracked: 12, reachable: [] })
})
