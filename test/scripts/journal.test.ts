import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Journal, type Result } from '../../scripts/tests/journal.ts'
import { readTimes, refreshTimes } from '../../scripts/tests/times.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { write } from './support.ts'

const directory = useRuntimeDir()
const journal = () => new Journal(join(directory.path, 'cache', 'journal.tsv'))

function record(file: string, result: Result, fingerprint: string, cpuSeconds = 1): void {
  journal().record({ file, result, fingerprint, wallSeconds: 9, cpuSeconds })
}

test('a pass counts only for its inputs, also after a run on others', () => {
  expect([...journal().lacking({ a: 'one' })]).toEqual([['a', 'not run']])
  record('a', 'passed', 'one')
  expect([...journal().lacking({ a: 'two' })]).toEqual([['a', 'not run']])
  record('a', 'failed', 'two')
  expect([...journal().lacking({ a: 'one' })]).toEqual([])
})

test.each(['started', 'skipped', 'failed'] as const)('a file that has since %s loses its pass', (result) => {
  record('a', 'passed', 'one')
  record('b', 'passed', 'one')
  record('a', result, 'one')
  expect([...journal().lacking({ a: 'one', b: 'one' })]).toEqual([['a', result]])
})

test('the times take each last pass, keep files that have not run, and drop deleted ones', () => {
  const path = join(directory.path, 'times.tsv')
  write(directory.path, { 'times.tsv': '1.0\ta\n2.0\tb\n3.0\tdeleted\n' })
  record('a', 'passed', 'one', 4)
  record('a', 'passed', 'two', 5.5)
  record('a', 'skipped', 'two', 0)
  refreshTimes(['a', 'b', 'new'], journal().cpuSeconds(), path)
  expect(Object.fromEntries(readTimes(path))).toEqual({ a: 5.5, b: 2 })
})
