import { execFileSync } from 'node:child_process'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Journal } from '../../scripts/tests/journal.ts'
import { testedCommit } from '../../scripts/tests/tested-commit.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

const directory = useRuntimeDir()
const TIMES = { wallMs: 12_340, cpuMs: 5_000 }

function journalAt(commit: string): Journal {
  return new Journal(join(directory.path, 'cache', 'journal.tsv'), commit)
}

test('a file counts as passed only until a later run takes it up again', () => {
  const journal = journalAt('one')
  expect(journal.passedFiles()).toEqual(new Set())
  journal.markPending(['a.test.ts', 'b.test.ts', 'c.test.ts'])
  journal.record('a.test.ts', 'passed', TIMES)
  journal.record('b.test.ts', 'passed', TIMES)
  journal.record('c.test.ts', 'failed', TIMES)
  journal.markPending(['b.test.ts'])
  expect(journalAt('one').passedFiles()).toEqual(new Set(['a.test.ts']))
})

test('a pass is recorded with its times, and does not count for another commit', () => {
  journalAt('one').record('a.test.ts', 'passed', TIMES)
  expect(readFileSync(journalAt('one').path, 'utf8')).toBe('passed\tone\t12.3\t5.0\ta.test.ts\n')
  expect(journalAt('two').passedFiles()).toEqual(new Set())
})

test('each commit, and each uncommitted change, gives the tested code another name', () => {
  const folder = directory.path
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args], { cwd: folder })
  expect(testedCommit(folder)).not.toBe(testedCommit(folder))
  git('init', '--quiet')
  writeFileSync(join(folder, 'a.ts'), '1')
  git('add', '.')
  git('commit', '--quiet', '--no-gpg-sign', '-m', 'first')
  const steps = [
    () => {},
    () => writeFileSync(join(folder, 'a.ts'), '2'),
    () => writeFileSync(join(folder, 'a.ts'), '3'),
    () => writeFileSync(join(folder, 'new.ts'), '1'),
    () => rmSync(join(folder, 'a.ts')),
    () => git('commit', '--quiet', '--no-gpg-sign', '-am', 'second'),
  ]
  const names = steps.map((step) => {
    step()
    return testedCommit(folder)
  })
  expect(new Set(names).size).toBe(steps.length)
  expect(testedCommit(folder)).toBe(names.at(-1))
})
