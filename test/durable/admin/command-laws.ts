import { expect, test } from 'vitest'
import type { Work } from '../../../durable/admin/work.ts'
import { withStatus } from '../../../durable/store/timer-status.ts'
import { sleep } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { greenroom, type Ran, startInProcess } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { pay, tills } from '../../telemetry/fixtures/tills.ts'
import { newFile, write } from '../store/support.ts'
import { encoded, failing, parked, seed } from './support.ts'

const linesOf = ({ stdout }: Ran): Work[] => stdout.split('\n').map((line) => JSON.parse(line) as Work)
const refusal = (code: number, text: string): object => ({ code, stderr: expect.stringContaining(text) })

function running(key: string): ReturnType<typeof failing> {
  const timer = failing(key, { due: 1 })
  const claim = { peerId: 'peer', inc: 1, until: Date.now() + 3_600_000 }
  return withStatus(timer, { type: 'running', at: timer.due, lastError: timer.error, claim })
}

/** The subcommands that repair a store. @param newStore returns the URL of an empty one */
export function commandLaws(newStore: () => Promise<string>): void {
  async function storeWith(...timers: Parameters<typeof seed>[1]) {
    const url = await newStore()
    const entities = async (...args: string[]): Promise<Ran> => await greenroom('entities', ...args, '--store', url)
    return { url, entities, store: await seed(url, timers) }
  }

  test("the lists tell parked, failing, running and overdue work apart, and hide the library's rows", async () => {
    const overdue = failing('d', { attempts: 0, error: '', due: 1 })
    const { entities, store } = await storeWith(
      failing('a', { error: 'no\u001B[2J' }),
      running('b'),
      parked('c'),
      overdue,
    )
    await store.commit([write('greenroom/schedule/till/report')])
    expect((await entities('failing')).stdout.split('\n').slice(1)).toEqual([
      expect.stringMatching(/^till +c +timer:pay +pay +4 +parked +card 4111$/),
      expect.stringMatching(/^till +a +timer:pay +pay +2 +[\d :.-]+no\\x1b\[2J$/),
      expect.stringMatching(/^till +b +timer:pay +pay +2 +running +card 4111$/),
    ])
    expect(JSON.parse((await entities('--json')).stdout)).toEqual([
      { kind: 'till', entities: 4, timers: 4, failing: 2, parked: 1, running: 1, overdue: 1 },
    ])
    expect((await entities('show', 'till', 'b')).stdout).toMatch(/timer pay running: .*\n.*the last: card 4111$/)
    expect((await entities('show', 'till', 'c')).stdout).toContain('timer pay parked: ')
    for (const name of ['show', 'delete'])
      expect(await entities(name, 'greenroom', 'schedule/till/report')).toMatchObject(refusal(4, 'it has till'))
    expect(await entities('set', 'greenroom', 'x', '1', '--state-version', '0')).toMatchObject(refusal(2, 'no kind'))
  })

  test('retry keeps the id, restarts only the count of parked work, and leaves running and healthy work', async () => {
    const timers = [parked('a'), failing('b'), running('c'), failing('d', { attempts: 0 })]
    const { entities, store } = await storeWith(...timers)
    expect(await entities('retry', 'till')).toMatchObject(refusal(2, '--all'))
    expect(await entities('retry', 'till', 'a', '--all')).toMatchObject(refusal(2, '--all'))
    expect(await entities('retry', 'till', 'd')).toMatchObject(refusal(4, 'no failing or parked work'))
    expect((await entities('retry', 'till', '--all')).stdout).toBe('made 2 timers and sends due now; left 1 running')
    const due = await store.due(['till'], Date.now())
    expect(due.toSorted((a, b) => a.path.localeCompare(b.path))).toMatchObject([
      { id: timers[0]!.id, attempts: 0 },
      { id: timers[1]!.id, attempts: 2 },
      { due: 1, attempts: 2, error: timers[2]!.error },
    ])
  })

  test('drop takes a row as it is listed, and changes only the revision', async () => {
    const damaged = parked('a\n\0', { name: 'send:1 2', body: new Uint8Array([0xc1]) })
    const { entities, store } = await storeWith(damaged, parked('a\n\0'))
    const row = (await entities('failing', 'till')).stdout.split('\n')[1]!.split(/ {2,}/)
    expect((await entities('drop', ...row.slice(0, 3))).stdout).toBe('dropped 1 timer or send')
    expect(await store.timersOf(damaged.path)).toMatchObject([{ name: 'timer:pay' }])
    expect((await store.load([{ path: damaged.path }]))[0]!.rev).toBeGreaterThan(1)
    expect((await entities('show', 'till', row[1]!)).stdout).toContain('{ cents: 0 }')
  })

  test('drop takes waiting and running work only by its name or with a flag', async () => {
    const healthy = { attempts: 0, error: '' }
    const waiting = (key: string) => failing(key, { ...healthy, name: 'timer:later' })
    const begun = (key: string) => ({ ...running(key), attempts: 0 })
    const { entities, store } = await storeWith(...['a', 'b', 'c'].flatMap((key) => [waiting(key), begun(key)]))
    const dropped = async (...args: string[]) =>
      JSON.parse((await entities('drop', 'till', ...args, '--json')).stdout).done
    expect(await entities('drop', 'till', 'a')).toMatchObject(refusal(4, '--waiting and --running'))
    expect([await dropped('--all'), await dropped('a', 'pay'), await dropped('a', 'later')]).toEqual([0, 1, 1])
    expect([await dropped('b', '--running'), await dropped('--all', '--waiting')]).toEqual([1, 2])
    expect(await store.due(['till'], Date.now() * 2)).toMatchObject([{ path: 'till/c', name: 'timer:pay' }])
  })

  test('failing, retry and drop reach each of over 1,000 failures once', async () => {
    const sends = Array.from({ length: 2_100 }, (_, i) => (i % 2 ? parked : failing)(`${i % 7}`, { name: `send:${i}` }))
    const { entities } = await storeWith(...sends)
    expect((await entities('failing')).stderr).toContain('these are 100 of 2100')
    const listed = linesOf(await entities('failing', '--json', '--limit', '5000'))
    expect(listed.map(({ id }) => id).toSorted()).toEqual(sends.map(({ id }) => id).toSorted())
    expect(listed[0]).toMatchObject({ status: 'parked', due: null, function: 'pay' })
    expect((await entities('retry', 'till', '--all')).stdout).toContain('made 2100 ')
    expect((await entities('drop', 'till', '--all')).stdout).toContain('dropped 1050 ')
  })

  test('an export and its import keep parked work, and the version of arguments', async () => {
    const { entities } = await storeWith(parked('a'), failing('b', { body: encoded(['pay', [5], 2]) }))
    const [file, copy] = [newFile('export'), await newStore()]
    await entities('export', file)
    await greenroom('entities', 'import', file, '--store', copy)
    const imported = linesOf(await greenroom('entities', 'failing', '--json', '--store', copy))
    const shown = await greenroom('entities', 'show', 'till', 'b', '--json', '--store', copy)
    expect(JSON.parse(shown.stdout).timers).toMatchObject([{ call: ['pay', [5], 2] }])
    expect(imported).toEqual(linesOf(await entities('failing', '--json')))
  })

  test('set keeps the version and the timers, and guesses neither a version nor a type', async () => {
    const { entities, store, url } = await storeWith(parked('old'))
    await store.commit([write('till/dated', { version: 2, state: encoded({ at: new Date(5) }) })])
    expect(await entities('set', 'till', 'new', '1')).toMatchObject(refusal(2, 'not stored yet'))
    expect(await entities('set', 'till', 'old', '1')).toMatchObject(refusal(2, 'other keys have version 2'))
    expect(await entities('set', 'till', 'dated', '1')).toMatchObject(refusal(2, '--force'))
    expect((await entities('set', 'till', 'dated', '1', '--force')).stdout).toContain('set till dated, version 2')
    const whole = (await entities('show', 'till', 'dated', '--json')).stdout
    expect(await entities('set', 'till', 'dated', whole)).toMatchObject(refusal(2, "only its field 'state'"))
    expect(await entities('set', 'till', 'dated', '-')).toMatchObject(refusal(2, 'not valid JSON'))
    await using piped = startInProcess('entities', 'set', 'till', 'old', '-', '--state-version', '1', '--store', url)
    piped.type('\uFEFF{"cents":\r\n9}')
    piped.endInput()
    await piped.waitForExit()
    expect((await entities('show', 'till', 'old')).stdout).toContain('version 1\n{ cents: 9 }\ntimer pay parked')
  })

  test('delete removes the state and the timers, and keeps the sends', async () => {
    const { entities, store } = await storeWith(parked('a'), parked('a', { name: 'send:1' }))
    expect(await entities('delete', 'till', 'a')).toMatchObject(refusal(0, 'sends to it remain'))
    expect(await store.timersOf('till/a')).toMatchObject([{ name: 'send:1' }])
    expect((await entities('delete', 'till', 'a')).code).toBe(4)
    expect((await entities('drop', 'till', 'a')).code).toBe(0)
    expect(await store.kinds()).toEqual([])
  })

  test('repairs of a key that a replica keeps changing lose no call', async () => {
    const { entities, store, url } = await storeWith(parked('a'), parked('a', { name: 'send:1' }))
    await using mesh = await openTestMesh({ store: url, logLevel: 'silent' })
    const shop = await mesh.startActor('shop', { modules: [tills] })
    const stop = new AbortController()
    const paying = shop.act(async () => {
      let calls = 0
      for (; !stop.signal.aborted; calls++) {
        await tills.get('a').run(pay, 1)
        // A key that is written without any pause may refuse every try.
        await sleep(calls % 10)
      }
      return calls
    })
    const set = await entities('set', 'till', 'a', '{"cents":1000000}', '--json')
    const others = [await entities('drop', 'till', 'a', 'send:1'), await entities('retry', 'till', 'a', 'timer:pay')]
    stop.abort()
    const calls = await paying
    expect([set, ...others]).toMatchObject([{ code: 0 }, { code: 0 }, { code: 0 }])
    await eventually('the timer has run', async () => (await store.timersOf('till/a')).length === 0)
    const { before } = JSON.parse(set.stdout) as { before: { state: { cents: number } } }
    expect(await shop.act(() => tills.get('a').run(pay, 0))).toBe(1_000_000 + calls - before.state.cents + 5)
    await entities('delete', 'till', 'a')
    expect(await shop.act(() => tills.get('a').run(pay, 0))).toBe(0)
  })
}
