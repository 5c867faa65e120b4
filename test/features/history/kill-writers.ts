import { expect } from 'vitest'
import { verifyHistory } from '../../../observe.ts'
import { startProgram } from '../../support/program.ts'
import { openStore, readAll, STUDIO } from './support.ts'

/** Kills two concurrent writers, each later than the last. Returns how many acknowledged entries it has checked. */
export async function expectKillsLoseNothing(kills: number): Promise<number> {
  const store = await openStore()
  const acknowledged: string[] = []
  const killWriters = async (): Promise<void> => {
    for (let kill = 0; kill < kills / 2; kill++) {
      await using program = await startProgram(new URL('fixtures/writer.ts', import.meta.url))
      await program.waitForLine(` ${1 + 5 * kill}.`)
      program.kill()
      expect(await program.waitForExit()).toMatchObject({ signal: 'SIGKILL' })
      acknowledged.push(...program.stdout.map((line) => line.split(' ')[0]!))
    }
  }
  await Promise.all([killWriters(), killWriters()])
  await store.add()
  const { entries, gaps } = await readAll(STUDIO)
  const stored = new Set(entries.map(({ id }) => id))
  expect(acknowledged.filter((id) => !stored.has(id))).toEqual([])
  expect({ gaps, count: entries.length }).toEqual({ gaps: [], count: stored.size })
  expect((await verifyHistory(STUDIO)).problems).toEqual([])
  return acknowledged.length
}
