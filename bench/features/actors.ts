// Look-ups, claims, the history and the observing commands, with 4 children.
import { once } from 'node:events'
import * as g from '../../index.ts'
import { readHistory, recordHistory, verifyHistory } from '../../observe.ts'
import { echo, log, order, parts, pid, setTags } from './parts.ts'
import { command, each, MESH, range, row, SCALE, startCommand } from './row.ts'

/** V8 shrinks the heap of a new process once it is idle. That would count for whichever row runs then. */
const SETTLE_MS = 20_000
const COMMANDS = ['members', 'actors', 'tree', 'describe w0', 'call w0 parts#pid', 'logs', 'events', 'top', 'doctor']

async function lookUps(children: g.Portal[]): Promise<void> {
  await row('findActor, 4 actors', () => g.findActor('w3'), 2_000)
  await row('findActors by tag', () => g.findActors({ where: { tags: ['zone=1'] } }), 500)
  await row('broadcast', () => g.broadcast({ group: 'workers' }, pid), 20)
  await using changes = g.watchActors('w0')
  await changes.next()
  const retag = (n: number): unknown => Promise.all([changes.next(), children[0]!.run(setTags, [`load=${n}`])])
  await row('setTags, until watched', retag, 10)
  const held = await Promise.all(range(6 * SCALE).map((n) => g.claim(`held-${n}`)))
  await row('claim and release, 6 held', async (n) => await (await g.claim(`c${n}`)).release(), 30)
  await row('release those', () => Promise.all(held.map((lock) => lock.release())))
}

async function observing(children: g.Portal[]): Promise<void> {
  await row('a second of rest', () => g.sleep(1_000), 2)
  await row('metrics scrape', async () => await (await fetch(g.currentActor().metricsUrl!)).text(), 10)
  for (const child of children) await child.run(log, 200)
  for (const line of COMMANDS) await row(`greenroom ${line}`, () => command(line))
  using dashboard = startCommand('watch --web')
  const [address] = /http:\S+/.exec(String(await once(dashboard.stdout, 'data')))!
  const headers = { authorization: `Bearer ${/[\w-]+$/.exec(address)![0]}` }
  const { body } = await fetch(new URL('/live', address), { headers })
  const reading = body!.pipeTo(new WritableStream()).catch(echo)
  await row('a second of the dashboard', () => g.sleep(1_000), 3)
  dashboard.kill()
  await reading
}

async function history(): Promise<void> {
  await row('recordHistory, 2,000 entries', () => each(2_000 * SCALE, (n) => recordHistory('sold', order(n))))
  await row('recordHistory, one more', (n) => recordHistory('sold', order(n)), 20)
  await row('readHistory, all', () => Array.fromAsync(readHistory()))
  await row('readHistory, a rare type', () => Array.fromAsync(readHistory({ types: ['spawned'] })), 2)
  await row('verifyHistory', () => verifyHistory())
  for (const line of ['history', 'why w0']) await row(`greenroom ${line}`, () => command(line))
}

async function restart(child: g.Portal): Promise<void> {
  process.kill(await child.run(pid), 'SIGKILL')
  await child.with({ retry: 'idempotent' }).run(pid)
}

async function main(nursery: g.Nursery): Promise<void> {
  const children: g.Portal[] = []
  for (const n of range(4 * SCALE)) {
    const options = { modules: [parts], groups: ['workers'], tags: [`zone=${n % 3}`], stdio: 'log' } as const
    children.push(await nursery.startActor(`w${n}`, options))
  }
  await g.sleep(SETTLE_MS)
  await lookUps(children)
  await row('restart one of them', () => restart(children[1]!), 2)
  await observing(children)
  await history()
  nursery.cancel()
}

await g.run(() => g.openNursery(main, { strategy: 'one-for-one' }), { ...MESH, history: true, metrics: ':0' })
