import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { ActorTree } from '../../../observe.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { lastReleaseBuild, lastReleaseFixture } from '../../support/last-release.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { PLAIN_ROOT, startRoot, stopRoots } from './support/failover.ts'

useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: deadline(300_000) }
const STUDIO = ['--mesh', 'studio', '--timeout', '20s']
const ROOT = new URL('./fixtures/placing-root.ts', import.meta.url)

async function ourCommand(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await greenroom(...args, ...STUDIO)
  expect({ code, stderr }).toMatchObject({ code: 0 })
  return stdout
}

async function theirCommand(...args: string[]): Promise<string> {
  const command = join(await lastReleaseBuild(), 'cli/index.ts')
  await using program = await startProgram(command, { args: [...args, ...STUDIO], fromModules: true })
  expect({ ...(await program.waitForExit(60_000)), stderr: program.stderr }).toMatchObject({ code: 0 })
  return program.stdout.join('\n')
}

test("this build and the last release read each other's hosting roots", LONG, async () => {
  const theirRoot = await lastReleaseFixture(ROOT)
  await using theirs = await startProgram(theirRoot, { args: ['theirs', 'clerk', 'ours'], fromModules: true })
  await using ours = await startProgram(ROOT, { args: ['ours', 'usher', 'theirs'] })
  for (const root of [theirs, ours]) await root.waitForLine('is placed', 60_000)

  for (const command of [ourCommand, theirCommand]) {
    const { trees } = JSON.parse(await command('tree', '--json')) as { trees: ActorTree[] }
    const children = trees.flatMap(({ nurseries }) => nurseries.flatMap((nursery) => nursery.children))
    const placed = children.flatMap(({ name, hostingRoot }) => (hostingRoot ? `${name} on ${hostingRoot.name}` : []))
    expect(placed.toSorted()).toEqual(['clerk on ours', 'usher on theirs'])
  }
  await stopRoots(theirs, ours)
})

test.each(['ours', 'theirs'])(
  "both builds print the drain of '%s', which the other root has kept",
  LONG,
  async (name) => {
    await using theirs = await startRoot('theirs', await lastReleaseFixture(PLAIN_ROOT))
    await using ours = await startRoot('ours')
    await ourCommand('drain', name)
    await (name === 'ours' ? ours : theirs).waitForExit()
    for (const command of [ourCommand, theirCommand]) expect(await command('events')).toContain(`drains ${name}`)
    await stopRoots(theirs, ours)
  },
)
