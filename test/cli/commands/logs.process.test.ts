import { expect, test } from 'vitest'
import { joinMesh, openNursery } from '../../../index.ts'
import type { LogLine } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { troupe } from '../fixtures/troupe.ts'
import { greenroom, startInProcess } from '../support/greenroom.ts'
import { json, mesh, patiently } from '../support/shown.ts'

useRuntimeDir()
expectNothingLeft()

const ROOT = { mesh: 'shown', name: 'opera', logLevel: 'warn' } as const
const tagged = (tag: string) => ({ modules: [troupe], startMethod: 'thread', stdio: 'log', tags: [tag] }) as const
const textsOf = (lines: readonly string[]): string[] =>
  lines
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as LogLine)
    .filter(({ area, actor }) => (area === 'actor' || area === 'stdout') && actor.name !== 'opera')
    .map(({ text }) => text)

test('logs --where prints the lines of the matching actors, and follows those that start later', async () => {
  await using _ = await joinMesh(ROOT)
  await openNursery(async (nursery) => {
    const [eu, us] = await Promise.all([
      nursery.startActor('lion', tagged('eu')),
      nursery.startActor('clown', tagged('us')),
    ])
    await eventually('both are known', async () => (await json<unknown[]>('actors')).length === 3)
    await eu.call('troupe#mutter', 'early')
    await eu.call('troupe#shout', 'printed')
    for (let i = 0; i < 5; i++) await us.call('troupe#mutter', 'noise')
    const logs = async (...args: string[]): Promise<string[]> =>
      textsOf((await greenroom('logs', ...args, '--json', ...patiently, ...mesh)).stdout.split('\n'))
    await eventually('the printed line is kept', async () => (await logs('-w', 'tag=eu')).includes('printed'))
    expect(await logs('--where', 'tag=eu', '--recent', '2')).toEqual(['early', 'printed'])
    expect(await logs('lion', '--where', 'root=opera')).toEqual(['early', 'printed'])
    expect(await greenroom('logs', 'lion', '--where', 'tag=us', ...mesh)).toMatchObject({
      code: 4,
      stderr: expect.stringContaining("no actor matches 'tag=us'") as string,
    })

    await using following = startInProcess('logs', '--where', 'tag=eu', '--follow', '--json', ...patiently, ...mesh)
    await following.waitForLine('early')
    const late = await nursery.startActor('tenor', tagged('eu'))
    await us.call('troupe#mutter', 'noise')
    await late.call('troupe#mutter', 'late')
    await following.waitForLine('"late"')
    expect(textsOf(following.stdout)).toEqual(['early', 'printed', 'late'])
    nursery.cancel()
  })
})
