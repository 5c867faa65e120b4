import { spawnSync } from 'node:child_process'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { lockForProcess, type ProcessLock } from '../../../node/files/process-lock.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const { pid: deadPid } = spawnSync(process.execPath, ['--version'])

test('processes that compete for released and stale locks never hold one together', async () => {
  const args = [join(runtime.path, 'lock'), String(deadPid)]
  const contender = new URL('fixtures/lock-contender.ts', import.meta.url)
  const programs = await Promise.all([1, 2, 3].map(async () => await startProgram(contender, { args })))
  for (const program of programs) await program.waitForLine('ready')
  for (const program of programs) program.endInput()
  const exits = await Promise.all(programs.map(async (program) => await program.waitForExit(40_000)))
  expect(programs.flatMap(({ stderr }) => stderr)).toEqual(QUIET)
  expect(exits.map(({ code }) => code)).toEqual([0, 0, 0])
  expect(readdirSync(runtime.path)).toEqual([])
})

test('a process that was killed during a takeover blocks nobody', async () => {
  for (const name of ['lock', '.takeover-lock'])
    writeFileSync(join(runtime.path, name), JSON.stringify({ pid: deadPid, startedAt: '1' }), { mode: 0o600 })
  const lock = (await lockForProcess(join(runtime.path, 'lock'))) as ProcessLock
  expect(await lock.isHeld()).toBe(true)
  await lock.release()
  expect(readdirSync(runtime.path)).toEqual([])
})
