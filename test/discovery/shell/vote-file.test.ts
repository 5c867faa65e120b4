import { createHash } from 'node:crypto'
import callbacks, {
  fstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { declareQuorum } from '../../../discovery/core/state/quorum.ts'
import type { StoredSeat } from '../../../discovery/core/state/seat-state.ts'
import { MAX_SEAT_FILE_BYTES, type SeatFile } from '../../../discovery/shell/seat-file.ts'
import { openVoteFile } from '../../../discovery/shell/vote-file.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { CoreHarness, record } from '../support/core-harness.ts'

const runtimeDir = useRuntimeDir()
expectNothingLeft()

const names = ['a', 'b', 'c']
const seats = ['c', 'a', 'b'].map((name) => ({ id: `seat of ${name}`, name, at: [] }))
const votes: StoredSeat = {
  id: 'seat of a',
  term: 7,
  offset: 2 ** 41,
  boundTo: { peerId: 'B', inc: 5, profile: 'lan' },
  roll: { term: 7, serial: 2, seats, isNamed: false, profile: 'lan', electorate: declareQuorum(names).name },
}

const openFor = async (name: string, quorum: readonly string[] | number = names): Promise<SeatFile> =>
  await openVoteFile({ mesh: 'demo', name, quorum, stateDir: join(runtimeDir.path, 'state') }, name.toUpperCase())

/** Writes votes and closes the file; gives its path. */
async function keptFor(name: string): Promise<string> {
  const file = await openFor(name)
  await file.write(votes)
  await file.close()
  return file.path
}

describe('a vote file', () => {
  test('is flushed, renamed, and its directory flushed, before a write resolves', async () => {
    const file = await openFor('a')
    const { rename, writeFile } = fs
    const { fsync } = callbacks
    const steps: string[] = []
    vi.spyOn(fs, 'writeFile').mockImplementation(async (path, data, options) => {
      await writeFile(path, data, options)
      if (typeof options === 'object' && options?.flush === true) steps.push('file flushed')
    })
    vi.spyOn(fs, 'rename').mockImplementation(async (from, to) => {
      await rename(from, to)
      steps.push('renamed')
    })
    vi.spyOn(callbacks, 'fsync').mockImplementation((fd, done) =>
      fsync(fd, (error) => {
        if (fstatSync(fd).ino === statSync(dirname(file.path)).ino) steps.push('directory flushed')
        done(error)
      }),
    )
    syncBuiltinESMExports()
    onTestFinished(() => {
      vi.restoreAllMocks()
      syncBuiltinESMExports()
    })
    await file.write(votes)
    expect(steps).toEqual(['file flushed', 'renamed', 'directory flushed'])
    await file.close()
  })

  test('restores the votes for the same elector only', async () => {
    const first = await openFor('a')
    expect(first.found.stored.term).toBe(0)
    await first.write({ ...votes, term: 6 })
    await first.write(votes)
    await first.close()
    const [again, other] = [await openFor('a'), await openFor('b')]
    expect(again.found).toEqual({ stored: votes, turn: 1, holder: 'A', hasEnded: true })
    expect(other.found.stored).toEqual({ id: expect.any(String), term: 0, offset: 0 })
    await again.close()
    await other.close()
  })

  test('is private, and alone in its directory when it is closed', async () => {
    const path = await keptFor('a')
    expect(statSync(path).mode & 0o777).toBe(0o600)
    expect(statSync(dirname(path)).mode & 0o777).toBe(0o700)
    expect(readdirSync(dirname(path))).toEqual([path.slice(dirname(path).length + 1)])
  })

  test('belongs to one process at a time', async () => {
    const first = await openFor('a')
    const refused = (await failureOf(openFor('a'))) as Error
    expect(refused).toMatchObject({ code: 'VOTES_IN_USE' })
    expect(refused.message).toContain(`process ${process.pid} is elector 'a' of mesh 'demo' already`)
    await first.close()
    await (await openFor('a')).close()
  })

  test('can be opened after its holder was killed', async () => {
    const program = new URL('../support/elector-program.ts', import.meta.url)
    const holder = await startProgram(program, { args: [join(runtimeDir.path, 'state'), 'demo', 'a'] })
    await holder.waitForLine('kept')
    expect(await failureOf(openFor('a'))).toMatchObject({ code: 'VOTES_IN_USE' })
    holder.kill('SIGKILL')
    await holder.waitForExit()
    const file = await openFor('a')
    expect(file.found.stored.term).toBe(3)
    await file.close()
  })

  test('writes no more once its lock was taken away', async () => {
    const file = await openFor('a')
    writeFileSync(file.path.replace(/json$/, 'lock'), JSON.stringify({ pid: 1, startedAt: '1' }))
    expect(await failureOf(file.write(votes))).toMatchObject({ code: 'VOTES_IN_USE' })
    expect(file.isHeld()).toBe(false)
    await file.close()
  })

  test('removes the temporary files of an interrupted write', async () => {
    const path = await keptFor('a')
    writeFileSync(join(dirname(path), '.1999999-1-00ff'), 'half of a vote')
    const file = await openFor('a')
    expect(readdirSync(dirname(path)).filter((name) => name.startsWith('.'))).toEqual([])
    await file.close()
  })

  const damages: [string, (path: string) => void][] = [
    ['is cut', (path) => truncateSync(path, 40)],
    ['is empty', (path) => truncateSync(path, 0)],
    ['has one other digit', (path) => writeFileSync(path, readFileSync(path, 'utf8').replace('"term":7', '"term":6'))],
    ['has more at its end', (path) => writeFileSync(path, `${readFileSync(path, 'utf8')}more`)],
  ]
  test.each(damages)('that %s is refused with what to do, and stays as it is', async (_, damage) => {
    const path = await keptFor('a')
    damage(path)
    const before = readFileSync(path)
    const refused = (await failureOf(openFor('a'))) as Error
    expect(refused).toMatchObject({ code: 'VOTES_CORRUPT' })
    expect(refused.message).toContain(`delete ${path}`)
    expect(readFileSync(path)).toEqual(before)
    // and the lock is free again
    expect(await failureOf(openFor('a'))).toMatchObject({ code: 'VOTES_CORRUPT' })
  })

  test('that is too large, or no file, cannot be used', async () => {
    const path = await keptFor('a')
    writeFileSync(path, Buffer.alloc(MAX_SEAT_FILE_BYTES + 1))
    expect(await failureOf(openFor('a'))).toMatchObject({ code: 'VOTES_UNUSABLE' })
    mkdirSync(
      (
        await openFor('b').then(async (file) => {
          await file.close()
          return file
        })
      ).path,
    )
    expect(await failureOf(openFor('b'))).toMatchObject({ code: 'VOTES_UNUSABLE' })
  })
})

describe('a vote file of the last release', () => {
  const older = { roll: names, settled: true, term: 7, offset: 2 ** 41, candidate: { peerId: 'B', inc: 5 } }
  const checksum = (body: string): string => createHash('sha256').update(body).digest('hex')

  /** The core of elector `a`, which has started with a file as that release writes it. */
  async function startWith(fields: object, quorum: readonly string[] | number = names): Promise<CoreHarness> {
    const body = JSON.stringify({ version: 1, elector: 'a', ...older, ...fields })
    writeFileSync(await keptFor('a'), `${body}\n${checksum(body)}\n`)
    const file = await openFor('a', quorum)
    await file.close()
    const core = new CoreHarness(
      record('A', { name: 'a' }),
      {},
      { quorum: declareQuorum(quorum), seat: { found: file.found } },
    )
    core.start()
    return core
  }

  test.each([[names], [['c', 'b', 'a']], [3]])(
    'gives the first roll to the quorum %j, with the term and an unknown promise',
    async (quorum) => {
      const { seat, election } = (await startWith({}, quorum)).state
      expect(seat?.id).toBe('a')
      expect(election.roll?.seats.map(({ id }) => id)).toEqual(names)
      expect(election).toMatchObject({ term: 7, offset: 2 ** 41, voted: { term: 7 } })
      expect(election.promises.size).toBe(1)
    },
  )

  test('binds an elector to nobody if it has never voted', async () => {
    const { election } = (await startWith({ term: 0, offset: undefined, candidate: null })).state
    expect([election.roll?.seats.length, election.promises.size]).toEqual([3, 0])
  })

  test.each<[string, object, readonly string[] | number]>([
    ['the list has changed', {}, ['a', 'b', 'd']],
    ['the count has changed', {}, 5],
    ['the electors had not settled', { settled: false }, names],
  ])('gives no roll if %s, but still its term', async (_, fields, quorum) => {
    const { election } = (await startWith(fields, quorum)).state
    expect(election).toMatchObject({ roll: undefined, term: 7, offset: 2 ** 41 })
  })

  test.each<[string, StoredSeat, object]>([
    ['an elector', votes, { roll: names, settled: true }],
    ['a root without a seat on the roll', { ...votes, id: 'another' }, { roll: names, settled: false }],
    ['a root that knows no roll', { ...votes, roll: undefined }, { roll: [], settled: false }],
    ['a founder', { ...votes, roll: { ...votes.roll!, isFounding: true } }, { roll: names, settled: false }],
  ])('is still what %s writes, so that it can go back', async (_, stored, expected) => {
    const file = await openFor('a')
    await file.write(stored)
    await file.close()
    const [body = '', ...rest] = readFileSync(file.path, 'utf8').split('\n')
    expect(rest).toEqual([checksum(body), ''])
    expect(JSON.parse(body)).toMatchObject({
      version: 1,
      elector: 'a',
      term: 7,
      offset: 2 ** 41,
      candidate: null,
      ...expected,
    })
  })
})
