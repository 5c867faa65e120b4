import { mkdirSync, readdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { execFileSync } from 'node:child_process'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Input } from '../../../discovery/core/state/input.ts'
import type { FoundSeat } from '../../../discovery/core/state/seat-state.ts'
import { openSeatFile, type SeatFile } from '../../../discovery/shell/seat-file.ts'
import { SeatKeeper } from '../../../discovery/shell/seat-keeper.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { canMount, mountSmallDisk } from '../rendezvous/support/small-disk.ts'
import { rollOf } from '../support/election-harness.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const folder = (): string => join(runtime.path, 'kept', 'seat')

async function open(peerId: string, folders = [folder()]): Promise<SeatFile> {
  const seat = await openSeatFile(folders, peerId)
  if (seat === 'memory') throw new Error('the seat is in memory')
  return seat
}

/** Opens the seat in a process of its own. */
async function openInProcess(peerId: string) {
  const program = await startProgram(new URL('../support/seat-program.ts', import.meta.url), {
    args: [peerId, folder()],
  })
  const answerTo = async (label: string): Promise<unknown> =>
    JSON.parse((await program.waitForLine(new RegExp(`^${label} `))).slice(label.length))
  let count = 0
  async function ask(request: string): Promise<unknown> {
    const label = `answer${++count}`
    program.type(`${label} ${request}`)
    return await answerTo(label)
  }
  return { program, peerId, ask, found: (await answerTo('opened')) as FoundSeat }
}

function filesIn(path: string): string[] {
  const entries = readdirSync(path, { recursive: true, withFileTypes: true })
  return entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name))
}

/** The seat's file, which must be the only thing in the only folder. */
function onlyFile(): string {
  expect(readdirSync(dirname(folder()))).toEqual(['seat'])
  expect(readdirSync(folder())).toHaveLength(1)
  const files = filesIn(folder())
  expect(files).toEqual([expect.stringMatching(/seat\.json$/)])
  return files[0]!
}

describe('a machine’s seat', () => {
  test('goes to one of several processes that create it at once, and to one of several that take it', async () => {
    const all = await Promise.all(['a', 'b', 'c'].map(openInProcess))
    expect(all.map(({ found }) => found.turn).sort((a, b) => a - b)).toEqual([0, 0, 1])
    expect(new Set(all.map(({ found }) => found.stored.id)).size).toBe(1)

    let holder = all.find(({ found }) => found.turn === 1)!
    for (let turn = 2; turn <= 20; turn++) {
      const { peerId } = holder
      const takers = all.filter((one) => one.peerId !== peerId)
      const writing = holder.ask(`write ${turn}`)
      const outcomes = (await Promise.all(takers.map(async ({ ask }) => await ask(`take ${peerId}`)))) as FoundSeat[]
      expect(outcomes.map((found) => found.turn).sort((a, b) => a - b)).toEqual([0, turn])
      const winner = outcomes.findIndex((found) => found.turn === turn)
      expect(outcomes[winner]!.stored.id).toBe(holder.found.stored.id)
      // A write that has succeeded is never lost.
      expect(outcomes[winner]!.stored.term).toBeGreaterThanOrEqual((await writing) === 'fulfilled' ? turn : 0)
      holder = takers[winner]!
      expect(await Promise.all(all.map(async ({ ask }) => await ask('held')))).toEqual(all.map((one) => one === holder))
    }
    for (const { program } of all) program.endInput()
    await Promise.all(all.map(async ({ program }) => await program.waitForExit()))
    expect((await open('last')).found.turn).toBe(21)
    onlyFile()
  })

  test('is free when its holder was killed, and is rid of a write that this has cut short', async () => {
    const { program, ask, found } = await openInProcess('a')
    await ask('write 7')
    writeFileSync(join(dirname(onlyFile()), `.${program.pid}--00ff`), 'half of a vote')
    program.kill('SIGKILL')
    await program.waitForExit()
    const heir = await open('b')
    expect(heir.found).toEqual({ stored: { ...found.stored, term: 7 }, turn: 2, holder: 'a', hasEnded: true })
    onlyFile()
  })

  test('is taken from a frozen holder only by its name, and that one then writes no more', async () => {
    const { program, ask } = await openInProcess('a')
    await ask('write 7')
    program.kill('SIGSTOP')
    const heir = await open('b')
    expect(heir.found).toMatchObject({ turn: 0, holder: 'a' })
    expect(await heir.take('another')).toMatchObject({ turn: 0, holder: 'a' })
    expect(heir.isHeld()).toBe(false)
    expect(await heir.take('a')).toMatchObject({ stored: { term: 7 }, turn: 2, hasEnded: false })
    program.kill('SIGCONT')
    expect([await ask('held'), await ask('write 8'), heir.isHeld()]).toEqual([false, 'rejected', true])
    await heir.close()
    expect((await open('c')).found.stored.term).toBe(7)
    onlyFile()
    program.endInput()
    await program.waitForExit()
  })

  test('is free when its holder has closed it, with all that it has stored', async () => {
    const first = await open('a')
    const boundTo = { peerId: 'b', inc: 5, profile: 'lan' } as const
    const stored = { id: first.found.stored.id, term: 7, offset: 2 ** 41, boundTo, roll: rollOf(['a', 'b', 'c']) }
    await first.write(stored)
    await first.close()
    expect(first.isHeld()).toBe(false)
    expect((await open('b')).found).toEqual({ stored, turn: 2, holder: 'a', hasEnded: true })
  })

  test('stays with its holder when a former holder, or a root that never had it, closes', async () => {
    const [first, second, third] = [await open('a'), await open('b'), await open('c')]
    await second.take('a')
    await Promise.all([first.close(), third.close()])
    expect(second.isHeld()).toBe(true)
  })

  test('is private', async () => {
    await open('a')
    const file = onlyFile()
    expect([file, dirname(file), folder()].map((path) => statSync(path).mode & 0o777)).toEqual([0o600, 0o700, 0o700])
  })

  test.each<[string, (file: string) => void]>([
    ['is cut', (file) => truncateSync(file, 20)],
    ['is empty', (file) => truncateSync(file, 0)],
    ['has no term', (file) => writeFileSync(file, '{"id":"a"}')],
    ['is deleted', (file) => rmSync(file)],
    ['is deleted with its folders', () => rmSync(folder(), { recursive: true })],
  ])('is replaced by another when its file %s', async (_, damage) => {
    const first = await open('a')
    await first.write({ ...first.found.stored, term: 7 })
    damage(onlyFile())
    const second = await open('b')
    const { stored } = second.found
    expect(stored.id).not.toBe(first.found.stored.id)
    expect([stored.term, first.isHeld(), second.isHeld()]).toEqual([0, false, true])
    await expect(first.write(first.found.stored)).rejects.toMatchObject({ code: 'ENOENT' })
    expect((await open('c')).found).toEqual({ stored, turn: 0, holder: 'b' })
    onlyFile()
  })

  test('in a folder with only other files is refused, with what to do', async () => {
    mkdirSync(folder(), { recursive: true })
    writeFileSync(join(folder(), 'notes.txt'), '')
    await expect(open('a')).rejects.toThrow(`${folder()} holds no seat that can be read: move it aside`)
    expect(readdirSync(dirname(folder()))).toEqual(['seat'])
  })
})

describe('the keeper of a seat', () => {
  async function keep() {
    const [file, inputs, warnings] = [await open('a'), [] as Input[], [] as string[]]
    onTestFinished(redirectLogs((line) => warnings.push(line)))
    const keeper = new SeatKeeper(file, { name: 'a', id: 'a' }, (input) => inputs.push(input))
    return { keeper, stored: file.found.stored, inputs, warnings }
  }

  test('does not blame the disk when another root has taken the seat', async () => {
    const { keeper, stored, inputs, warnings } = await keep()
    await (await open('b')).take('a')
    await keeper.write(stored, Infinity)
    expect([inputs, warnings]).toEqual([[{ type: 'persisted', isSaved: false }], []])
  })

  test('names a disk that is slow, or that fails', async () => {
    const { keeper, stored, inputs, warnings } = await keep()
    await keeper.write(stored, 0)
    const file = onlyFile()
    rmSync(file)
    mkdirSync(file)
    await keeper.write(stored, Infinity)
    expect(inputs).toMatchObject([{ isSaved: true }, { isSaved: false }])
    expect(warnings).toEqual(['is slow', 'fails'].map((how) => expect.stringContaining(`${folder()}, which ${how}`)))
    expect(warnings[0]).toMatch(/\[SLOW\]$/)
  })
})

describe.runIf(canMount)('a state folder that cannot be written (needs root)', () => {
  test.each(['bytes', 'inodes', 'read-only'] as const)(
    'leaves the seat to the next folder, or to memory: %s',
    async (how) => {
      await using disk = await mountSmallDisk(join(runtime.path, 'disk'))
      const [enter, ...args] = disk.command
      if (how !== 'read-only') disk.fill(how)
      else execFileSync(enter!, [...args, 'mount', '-o', 'remount,ro', join(runtime.path, 'disk')])
      const before = readdirSync(disk.path)
      const unusable = join(disk.path, 'seat')
      expect((await open('a', [unusable, folder()])).path).toBe(folder())
      expect(await openSeatFile([unusable], 'b')).toBe('memory')
      expect(readdirSync(disk.path)).toEqual(before)
      onlyFile()
    },
  )

  test('makes no second seat beside one with a roll that has become read-only', async () => {
    await using disk = await mountSmallDisk(join(runtime.path, 'disk'))
    const folders = [join(disk.path, 'seat'), folder()]
    const first = await open('a', folders)
    const seats = [{ id: first.found.stored.id, name: 'a', at: [] }]
    const roll = { term: 7, serial: 0, seats, isNamed: false, profile: 'lan' } as const
    await first.write({ ...first.found.stored, roll })
    await first.close()
    const [enter, ...args] = disk.command
    execFileSync(enter!, [...args, 'mount', '-o', 'remount,ro', join(runtime.path, 'disk')])
    expect(await open('b', folders)).toMatchObject({ path: folders[0], found: { stored: { roll }, turn: 0 } })
  })

  test('keeps the seat and its last vote when its disk has filled up since', async () => {
    await using disk = await mountSmallDisk(join(runtime.path, 'disk'))
    const folders = [join(disk.path, 'seat'), folder()]
    const first = await open('a', folders)
    const stored = { ...first.found.stored, term: 7 }
    await first.write(stored)
    disk.fill('bytes')
    await expect(first.write({ ...stored, term: 8 })).rejects.toThrow('free some space')
    await first.close()
    expect((await open('b', folders)).found).toMatchObject({ stored, turn: 2 })
    expect(filesIn(folders[0]!)).toHaveLength(1)
  })
})
