import { expect, test } from 'vitest'
import { joinMesh, observeMesh } from '../../../index.ts'
import type { MeshObserver } from '../../../observe.ts'
import { runChaos } from '../../../testing/index.ts'
import { greenroom, greenroomProcess } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { collect } from './support/collect.ts'
import { startTree } from './support/frozen-tree.ts'

useRuntimeDir()
expectNothingLeft()

const MESH = ['--mesh', 'studio']

async function pastLines(observer: MeshObserver, recent: number, timeoutMs: number): Promise<string[]> {
  const lines = await Array.fromAsync(observer.logs({ level: 'warn', recent, timeoutMs }))
  return lines.map((line) => ('text' in line ? line.text : `${line.type} ${line.actor?.name}`))
}

test('past logs and events name a frozen descendant, and keep the rest', async () => {
  await using tree = await startTree()
  const { observer } = tree
  expect(await pastLines(observer, 9, deadline(1_500))).toHaveLength(3)
  tree.signal('grandchild', 'SIGSTOP')
  await using follower = collect(observer.logs({ level: 'warn', follow: true }))
  const [all, last, logs, events] = await Promise.all([
    pastLines(observer, 9, 3_000),
    pastLines(observer, 1, 3_000),
    greenroom('logs', 'grandchild', '--timeout', '3s', ...MESH),
    greenroom('events', '--json', '--timeout', '3s', ...MESH),
  ])
  expect(all).toEqual(['child is ready', 'parent is ready', 'silent grandchild'])
  expect(last).toEqual(['parent is ready', 'silent grandchild'])
  expect(logs.stdout).toMatch(/^[\d:.]+ no answer from grandchild .*: it has not answered within 1125 ms$/)
  expect(JSON.parse(events.stdout.split('\n').at(-1)!)).toMatchObject({ type: 'silent', actor: { name: 'grandchild' } })
  await follower.until('the gap', (items) => items.some((item) => !('text' in item)))
})

test('every request that a frozen root should answer says that it has not', { timeout: deadline(30_000) }, async () => {
  await using tree = await startTree()
  await using _home = await joinMesh({ mesh: 'studio', name: 'home', profile: 'wan' })
  await using observer = await observeMesh()
  const members = await observer.members()
  const named = (name: string) => members.find((member) => member.name === name)!
  await observer.trees()
  tree.signal('parent', 'SIGSTOP')
  const [levels, level, can, chaos, killRoot, killChild, cancelRoot] = await Promise.all([
    observer.setLogLevel('warn'),
    greenroom('level', 'warn', ...MESH),
    greenroomProcess('can', ...MESH),
    failureOf(runChaos({ seed: 1 })),
    failureOf(observer.kill(named('parent'))),
    failureOf(observer.kill(named('child'))),
    failureOf(observer.cancel(named('parent'))),
  ])
  expect(levels.map(({ actor, why }) => [actor.name, why])).toEqual([
    ['parent', 'no answer within 5000 ms'],
    ['home', undefined],
  ])
  expect(level).toMatchObject({ code: 1, stdout: expect.stringMatching(/parent .* did not answer/) })
  expect(can).toMatchObject({ code: 0, stderr: expect.stringMatching(/may be incomplete: parent .* not be asked/) })
  expect(chaos).toMatchObject({
    code: 'CHAOS_NOT_ALLOWED',
    message: expect.stringMatching(/No answer came from parent/),
  })
  expect(killRoot).toMatchObject({ code: 'NOT_ENDED', message: expect.stringContaining('kill the process') })
  expect(cancelRoot).toMatchObject({ code: 'ACTOR_TOO_SLOW' })
  expect(killChild).toMatchObject({ code: 'NOT_ENDED', message: expect.stringContaining('parent does not answer') })
})
