import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { deadline } from '../../support/headroom.ts'

test('a built package and its sources recognise each other’s errors', { timeout: deadline(120_000) }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'greenroom-built-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const root = fileURLToPath(new URL('../../..', import.meta.url))
  const tsc = join(root, 'node_modules', '.bin', 'tsc')
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  const built = spawnSync(tsc, ['-p', 'tsconfig.build.json', '--outDir', join(folder, 'dist')], {
    cwd: root,
    encoding: 'utf8',
  })
  expect(built.stdout + built.stderr).toBe('')
  const program = fileURLToPath(new URL('fixtures/two-copies.ts', import.meta.url))
  const library = pathToFileURL(join(folder, 'dist/index.js')).href
  const { stdout, stderr } = spawnSync(process.execPath, [program, library], { encoding: 'utf8' })
  expect(stdout + stderr).toBe('true true true\n')
})
