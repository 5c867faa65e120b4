import { expect, test } from 'vitest'
import type { ActorReport } from '../../cli/commands/actors.ts'
import { findActors, joinMesh } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript, withComputedImport } from '../support/fixture-source.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { QUIET } from '../support/quiet.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { freePort, Site } from './site.ts'
import { command } from './support.ts'

const directory = useRuntimeDir()
useScaledWaits()
expectNothingLeft()

const MEMBER = withComputedImport(fixtureScript(new URL('fixtures/tagged-member.ts', import.meta.url)))

async function stdout(...args: string[]): Promise<string> {
  return (await command(0, ...args)).stdout
}

async function actorsWhere(conditions: string): Promise<ActorReport[]> {
  return JSON.parse(await stdout('actors', '--where', conditions, '--json')) as ActorReport[]
}

async function untilGone(id: string): Promise<void> {
  await eventually('the instance is gone', () => findActors('site').every((portal) => portal.id !== id))
}

test("commands tie a folder's instance to its host, and explain its end", async () => {
  await using alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true, history: true, tags: ['web'] })
  const site = new Site(directory.path, await freePort())
  site.script('node member.mjs')
  site.put('member.mjs', MEMBER)
  await command(0, 'deploy', site.write('one'), ...site.flags)

  const [host, first] = await actorsWhere('root=alpha')
  expect(host).toMatchObject({ name: 'alpha', deployedOn: null })
  expect(first).toMatchObject({ name: 'site', tags: ['own'], deployedOn: { name: 'alpha', id: alpha.actor.id } })
  expect(await actorsWhere('root=site')).toMatchObject([{ name: 'site' }])
  expect(await actorsWhere('tag=web')).toMatchObject([{ name: 'alpha' }])
  expect(await stdout('logs', 'site', '--where', 'root=alpha', '--level', 'error')).toContain('no bids')
  expect((await command(4, 'logs', 'site', '--where', 'tag=web')).stderr).toContain('--where root=alpha')
  for (const args of [['actors'], ['tree'], ['describe', 'site']]) {
    const shown = await stdout(...args)
    expect(shown).toMatch(/deployed on +alpha/)
    expect(shown).not.toContain('greenroom:instance')
  }

  // The host's drain reaches the instance, but its log level does not.
  expect(await stdout('drain', '--where', 'root=alpha', '--dry-run')).not.toContain('site')
  expect(await stdout('level', 'info', '--where', 'root=alpha', '--dry-run')).toContain('site')

  const routes = "crash: () => void setImmediate(() => { throw new Error('no till') })"
  await command(0, 'deploy', site.write('two', { routes }))
  await untilGone(first!.id)
  const [second] = await actorsWhere('name=site')
  const printed = `site on alpha (${first!.id.slice(-8)})`
  expect(await stdout('events', printed)).toContain(`${printed} is gone`)
  expect(JSON.parse(await stdout('events', first!.id, '--type', 'down', '--json'))).toMatchObject({
    actor: { name: 'site' },
  })
  const replaced = await command(0, 'why', printed)
  expect(replaced.stdout).toMatch(RegExp(`first cause: alpha .* drained site .*replaced by version ${second!.version}`))
  expect(replaced.stderr).toEqual(QUIET)
  expect(await stdout('history', '--type', 'up')).not.toMatch(/site \(\w+\) saw/)

  await site.get('/crash')
  await pollSlowly('why names the error', async () => /first cause: .*no till/.test(await stdout('why', second!.id)))
  await command(0, 'undeploy', 'site')
})
