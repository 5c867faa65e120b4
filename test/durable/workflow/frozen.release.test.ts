// The mesh never declares a frozen child dead, so no event tells of its silence or its return.
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { joinMesh, openNursery } from '../../../index.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { film, order } from './fixtures/canary.ts'
import { range, until } from './support.ts'

const folder = useRuntimeDir()
/** By then the other replica has found the frozen one silent. */
const SILENCE_MS = 6_000
const options = { timeout: deadline(180_000) }

/** Starts the canary, lets `prepare` give it work, starts a second replica, and freezes the canary until `body` thaws it or ends. */
async function withFrozenCanary(prepare: () => Promise<unknown>, body: (thaw: () => void) => Promise<void>) {
  await using _mesh = await joinMesh({ store: `sqlite:${join(folder.path, 'shop.db')}`, logLevel: 'silent' })
  await openNursery(async (nursery) => {
    await nursery.startActor('canary', { modules: [order, film] })
    await order.get('pid').start()
    const pid = (await order.get('pid').result())!
    await prepare()
    await nursery.startActor('stable', { modules: [order, film] })
    freezeBetweenWrites(pid)
    try {
      await body(() => process.kill(pid, 'SIGCONT'))
    } finally {
      process.kill(pid, 'SIGCONT')
    }
    nursery.cancel()
  })
}

/** A process that is frozen with SQLite's lock stops all others. */
function freezeBetweenWrites(pid: number): void {
  using database = new DatabaseSync(join(folder.path, 'shop.db'), { timeout: deadline(10_000) })
  database.exec('begin exclusive')
  process.kill(pid, 'SIGSTOP')
}

test('stuck runs go on within seconds when the replica that fits answers again', options, async () => {
  const runs = range(8).map((i) => order.get(`${i}`))
  const prepare = () => Promise.all(runs.map((run) => run.start().then(() => until(run, 'waiting'))))
  await withFrozenCanary(prepare, async (thaw) => {
    await delay(SILENCE_MS)
    await Promise.all(runs.map((run) => run.signal('approval')))
    await expect
      .poll(() => order.count({ where: { status: 'stuck' } }), { timeout: deadline(20_000) })
      .toBeGreaterThan(0)
    thaw()
    const states = await Promise.all(runs.map((run) => until(run, 'done', 15_000)))
    expect(new Set(states.map(({ lastStep }) => lastStep))).toEqual(new Set(['new']))
  })
})

test('a frozen replica loses its runs after 30 s, however old their steps are', options, async () => {
  const runs = range(8).map((i) => film.get(`${i}`))
  // The runs' own timers check them at an age of 40 s, and next at 80 s.
  const prepare = () => Promise.all([...runs.map((run) => run.start()), delay(41_000)])
  await withFrozenCanary(prepare, async () => {
    const frozenAt = Date.now()
    const states = await Promise.all(runs.map((run) => until(run, 'done', 60_000)))
    const times = states.map(({ endedAt }) => endedAt!.getTime() - frozenAt)
    expect(Math.min(...times)).toBeGreaterThan(27_000)
    expect(Math.max(...times)).toBeLessThan(deadline(45_000))
  })
})
