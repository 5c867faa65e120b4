import { pathToFileURL } from 'node:url'
import { expect, test, vi } from 'vitest'
import { specOf } from '../../deploy/process/file-runner.ts'
import type { Release } from '../../deploy/records/deployment.ts'
import { describeFailure } from '../../deploy/runtime/explain-boot-failure.ts'
import { Cancelled, joinMesh } from '../../index.ts'
import { ChildRecorder } from '../../nursery/events/report.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { SupervisedActor } from '../../nursery/supervision/supervised-actor.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { ShopProject } from './support.ts'

const directory = useRuntimeDir()
expectNothingLeft()
vi.setConfig({ testTimeout: deadline(60_000) })

const START_MS = 4_000
const RELEASE: Partial<Release> = { version: '0'.repeat(64), groups: [], main: 'serve', drainMs: 0 }

/** Returns `ready`, or why the start failed. */
async function start(source: { top?: string; serve?: string }): Promise<string> {
  await using _root = await joinMesh()
  const project = new ShopProject(directory.path)
  const spec = specOf('shop', RELEASE as Release, project.write('one', source), START_MS)
  const actor = new SupervisedActor(currentRuntime(), spec, 'permanent', new ChildRecorder('actor', 'shop'), () => {})
  try {
    await actor.start(() => {})
  } catch (error) {
    return describeFailure(error, 'shop', pathToFileURL(`${project.folder}/`).href)
  }
  await actor.stop(new Cancelled('the test', 'it is over'))
  return 'ready'
}

test.for([
  ['an endless import', { top: 'await sleep(1e9)' }, /import took more than 4000 ms \(--start-timeout\)$/],
  ['a main that blocks', { serve: 'for (;;);' }, /blocked at the end of --start-timeout$/],
  ['a file that never says ready', { top: 'deferReady()' }, /deferReady.* 4000 ms \(--start-timeout\)$/],
] as const)('%s fails the start, which names --start-timeout', async ([, source, reason]) => {
  expect(await start(source)).toMatch(reason)
})

test('a pool that is still starting at the timeout does not fail a main that says nothing', async () => {
  const serve = 'await openPool({ modules: [shop], size: 1, setup: [price, 1e9] }, () => {})'
  expect(await start({ serve })).toBe('ready')
})
