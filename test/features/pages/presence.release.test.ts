// The losses that only a timeout reveals, in real time and with the bounds that its docstring gives.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { endSessions, groupMembers, type Nursery, openNursery, run, waitForActor } from '../../../index.ts'
import { joinMesh } from '../../../web/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { startTcpProxy } from '../../support/tcp-proxy.ts'
import { instance, listen, pid } from './fixtures/instance.ts'
import { post, rooms, servedBy, setMembers } from './fixtures/rooms.ts'
import { collect, patiently } from './support.ts'

const folder = useRuntimeDir()
expectNothingLeft()

const timeout = deadline(120_000)
const lobby = rooms.get('lobby')

async function inMesh(body: (nursery: Nursery) => Promise<void>): Promise<void> {
  const main = () =>
    openNursery(async (nursery) => {
      for (const name of ['north', 'south']) await nursery.startActor(name, { modules: [rooms, instance] })
      await lobby.run(setMembers, ['ada', 'bob'])
      await body(nursery)
      nursery.cancel()
    })
  await run(main, { store: `sqlite:${join(folder.path, 'rooms.db')}`, profile: 'lan', logLevel: 'error' })
}

async function openWatchingPage(port: number, user: string) {
  const page = await joinMesh({ url: `ws://127.0.0.1:${port}/mesh?user=${user}` })
  const states = collect(page.entity<{ lines: string[] }>('room', 'lobby').watch())
  return { page, states, [Symbol.dispose]: page.close }
}

function freeze(id: number): Disposable {
  process.kill(id, 'SIGSTOP')
  return { [Symbol.dispose]: () => process.kill(id, 'SIGCONT') }
}

const within = (ms: number) => ({ timeout: ms + deadline(1_000), interval: 100 })

test('presence loses a page whose network is gone within 40 s, and keeps one that is idle', { timeout }, async () => {
  await inMesh(async () => {
    const port = await listen()
    await using network = await startTcpProxy(port)
    using ada = await openWatchingPage(port, 'ada')
    using _bob = await openWatchingPage(network.port, 'bob')
    const users = collect(lobby.presence())
    await users.until(['ada', 'bob'])
    network.silence()
    await expect.poll(() => users.seen.at(-1), within(40_000)).toEqual(['ada'])
    expect(ada.states.seen).toHaveLength(1)
    network.resume()
    await users.until(['ada', 'bob'])
  })
})

test('presence loses the users of a frozen instance within 30 s, which endSessions names', { timeout }, async () => {
  await inMesh(async (nursery) => {
    const web = await nursery.startActor('web', { modules: [instance] })
    using _ada = await openWatchingPage(await listen(), 'ada')
    using _bob = await openWatchingPage(await web.run(listen), 'bob')
    const users = collect(lobby.presence())
    await users.until(['ada', 'bob'])
    await expect.poll(() => groupMembers('greenroom:pages'), patiently).toHaveLength(2)
    {
      using _frozen = freeze(await web.run(pid))
      const ending = endSessions('eve').catch((error: unknown) => error)
      await expect.poll(() => users.seen.at(-1), within(30_000)).toEqual(['ada'])
      expect(await ending).toMatchObject({ code: 'SESSIONS_NOT_ENDED', message: expect.stringContaining('web') })
    }
    await users.until(['ada', 'bob'])
  })
})

test('watches and presence leave a frozen member, and return to it together', { timeout }, async () => {
  await inMesh(async (nursery) => {
    const web = await nursery.startActor('web', { modules: [instance] })
    const [here, there] = [await listen(), await web.run(listen)]
    using ada = await openWatchingPage(here, 'ada')
    const users = collect(ada.page.entity('room', 'lobby').presence())
    await users.until(['ada'])
    const owner = await lobby.run(servedBy)
    {
      using _frozen = freeze(await (await waitForActor(owner)).run(pid))
      using bob = await openWatchingPage(there, 'bob')
      await expect.poll(() => users.seen.at(-1), within(30_000)).toEqual(['ada', 'bob'])
      const line = await lobby.run(post, 'moved')
      for (const { states } of [ada, bob]) await states.until({ lines: [line] })
    }
    await expect.poll(() => lobby.run(servedBy), patiently).toBe(owner)
    await users.until(['ada'])
    using _bob = await openWatchingPage(there, 'bob')
    await users.until(['ada', 'bob'])
  })
})
