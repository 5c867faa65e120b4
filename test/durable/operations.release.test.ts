// A full disk, and the backup that docs/operations/stores.md describes.
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { chownSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { StoreFailed } from '../../store.ts'
import { eventually } from '../support/eventually.ts'
import { type Postgres, postgresProgram, startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { smallDisk } from '../support/small-disk.ts'
import { newFile } from './store/support.ts'
import { add, boxes, countOf, inBox, meshOf, put } from './support.ts'

const isRoot = process.getuid?.() === 0

async function postgres(): Promise<Postgres> {
  const server = await startPostgres({ fsync: false })
  onTestFinished(async () => await server[Symbol.asyncDispose]())
  return server
}

/** Returns the error of the first call that found no room. */
async function fillThenGrow(store: string, disk: string): Promise<unknown> {
  const { mesh } = await meshOf(store, 1)
  return await mesh.act(async () => {
    let stored = 0
    let error: unknown
    while (error === undefined && stored < 200)
      await boxes
        .get(`${stored}`)
        .run(put, randomBytes(500_000))
        .then(
          () => stored++,
          (thrown: unknown) => {
            error = thrown
          },
        )
    execFileSync('mount', ['-o', 'remount,size=200m', disk])
    expect(await Array.fromAsync(boxes.list(), ({ key }) => key)).toHaveLength(stored)
    expect(stored).toBeGreaterThan(0)
    expect(await boxes.get('0').run(add, 1)).toBe(1)
    return error
  })
}

test.skipIf(!isRoot)('a full disk fails a call on SQLite with the cure, and loses nothing (needs root)', async () => {
  const disk = smallDisk('4m')
  const error = await fillThenGrow(`sqlite:${disk}/store.db`, disk)
  expect(error).toBeInstanceOf(StoreFailed)
  expect(String(error)).toMatch(/full.*free/s)
})

test.skipIf(!isRoot || whyNoPostgres() !== undefined)('so does one on PostgreSQL (needs it, and root)', async () => {
  const disk = smallDisk('14m')
  chownSync(disk, 65_534, 65_534)
  const server = await postgres()
  await server.sql(`create tablespace small location '${disk}'`)
  const error = await fillThenGrow(await server.newDatabase('tablespace small'), disk)
  expect(error).toBeInstanceOf(StoreFailed)
  expect(String(error)).toMatch(/space.*free/s)
})

test.skipIf(whyNoPostgres() !== undefined)(
  'pg_restore brings back states, timers and ids (needs PostgreSQL)',
  async () => {
    const { url } = await postgres()
    const file = newFile('shop.dump')
    const { mesh, replicas } = await meshOf(url, 1)
    const once = boxes.get('ada').with({ id: 'first' })
    await mesh.act(async () => {
      await once.run(add, 1)
      await inBox('ada', (self) => self.setTimer('later', 5_000, add, 10))
      execFileSync(postgresProgram('pg_dump'), ['--format', 'custom', '--schema', 'greenroom', '--file', file, url])
      await inBox('ada', (self) => self.delete())
    })
    await replicas[0]!.leave()
    const flags = ['--clean', '--if-exists', '--no-owner', '--single-transaction']
    execFileSync(postgresProgram('pg_restore'), [...flags, '--dbname', url, file])
    await mesh.startActor('restored', { modules: [boxes] })
    await mesh.act(async () => {
      expect(await once.run(add, 1)).toBe(1)
      await eventually('the timer fires', async () => (await countOf('ada')) === 11, 15_000)
    })
  },
)
