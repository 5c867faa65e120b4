import { globSync, readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { play, root } from './support/play.ts'

useRuntimeDir()
expectNothingLeft()

// The only quick test that runs actors in processes.
test('the first scene: two actors find each other by name and say hello', async () => {
  const { stdout } = await play('scene')
  expect(stdout).toEqual([
    'Alright... Action!',
    'Hi my name is donny',
    'Hi my name is gretchen',
    "CUTTTT CUUTT CUT!!! Donny!! You're supposed to say...",
  ])
})

test('every example has a test that runs it', () => {
  const played = globSync('test/examples/**/*.ts', { cwd: root }).flatMap(
    (file) => readFileSync(join(root, file), 'utf8').match(/(?<=\b(?:play|start)\(')[^' ]+(?=')/g) ?? [],
  )
  const files = readdirSync(`${root}examples`).filter((file) => /\.(ts|cjs)$/.test(file))
  expect(new Set(played)).toEqual(new Set(files.map((file) => file.replace('.ts', ''))))
})
