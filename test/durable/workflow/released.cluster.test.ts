// Runs, queues and fields pass between this build and the last release.
import { expect, test } from 'vitest'
import { run } from '../../../index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { lastReleaseBuild } from '../../support/last-release.ts'
import { describeDepotOn } from './depot-plays.ts'
import { ballot } from './fixtures/ballot.ts'
import { book } from './fixtures/book.ts'
import { habits, lines } from './fixtures/habits.ts'
import { describeKitchenOn } from './kitchen-plays.ts'
import { LAST_BUILD, THIS_BUILD, useBuilds } from './released-builds.ts'
import { until } from './support.ts'

const builds = useBuilds()
const { newStore, startReplica, runCommand } = builds
expectNothingLeft()

// released.release.test.ts plays these on SQLite.
describeDepotOn('PostgreSQL', builds)
describeKitchenOn('PostgreSQL', builds)

test("each build's command pauses and retries at the other's replica", { timeout: INSTALL_MS }, async (context) => {
  const store = await newStore('SQLite', context)
  const fixture = new URL('fixtures/book.ts', import.meta.url)
  const one = book.get('1')
  const repair = async () => {
    await using old = await startReplica('old', LAST_BUILD, store, fixture)
    await one.signal('approval', 'yes')
    await one.start()
    await until(one, 'failed')
    expect(await greenroom('runs', 'retry', 'book', '1', '--mesh', 'books')).toMatchObject({ code: 0 })
    await until(one, 'failed')
    expect(await greenroom('runs', 'pause', 'book', '--mesh', 'books')).toMatchObject({ code: 0 })
    await old.stop('SIGTERM')

    await using _first = await startReplica('first', THIS_BUILD, store, fixture)
    await runCommand(await lastReleaseBuild(), 'runs', 'retry', 'book', '1', '--mesh', 'books')
    await until(one, 'queued')
    await runCommand(await lastReleaseBuild(), 'runs', 'resume', 'book', '--mesh', 'books')
    expect(await one.result()).toEqual(['old', 'old', 'first', 'yes'])
  }
  await run(repair, { mesh: 'books' })
})

test(
  'a run of the last release goes on with code that makes a new run stuck',
  { timeout: INSTALL_MS },
  async (context) => {
    const store = await newStore('SQLite', context)
    const fixture = new URL('fixtures/habits.ts', import.meta.url)
    const upgrade = async () => {
      await using old = await startReplica('old', LAST_BUILD, store, fixture)
      await habits.get('old').start()
      await until(habits.get('old'), 'waiting')
      await old.stop('SIGTERM')

      await using _first = await startReplica('first', THIS_BUILD, store, fixture)
      await habits.get('old').signal('go')
      expect([await habits.get('old').result(), await lines.get('old').read()]).toEqual([true, [1, 2]])
      await habits.get('new').start()
      await until(habits.get('new'), 'stuck')
    }
    await run(upgrade, { mesh: 'habits' })
  },
)

test('a start is stored when its last replica has just been killed', async (context) => {
  const store = await newStore('SQLite', context)
  const fixture = new URL('fixtures/ballot.ts', import.meta.url)
  const vote = async () => {
    await using first = await startReplica('first', THIS_BUILD, store, fixture)
    await ballot.get('1').start()
    await until(ballot.get('1'), 'waiting')
    await first.stop('SIGKILL')
    expect(await ballot.get('2').start()).toBe(true)
    await using _second = await startReplica('second', THIS_BUILD, store, fixture)
    await until(ballot.get('2'), 'waiting')
  }
  await run(vote, { mesh: 'ballots', store })
})
