import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import { profiles } from '../../../discovery/records/profile.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtimeDir = useRuntimeDir()
expectNothingLeft()

const started: Program[] = []
afterEach(async () => {
  for (const root of started) root.kill('SIGTERM')
  for (const root of started.splice(0)) await root.waitForExit()
})

const program = new URL('../fixtures/mesh-program.ts', import.meta.url)

/** A root of mesh `test`; what it knows of the arbiter are lines `… rules in term …` or `nobody rules`. */
async function startElector(name: string, quorum: string, file = program): Promise<Program> {
  const env = { GREENROOM_QUORUM: quorum, XDG_STATE_HOME: join(runtimeDir.path, 'state') }
  const root = await startProgram(file, { args: ['test', name], env })
  started.push(root)
  await root.waitForLine(/^joined/)
  return root
}

/** The term of the arbiter that a root names last; undefined while it says that nobody rules. */
function termSeenBy(root: Program): number | undefined {
  const last = root.stdout.findLast((line) => line.includes('rules'))
  const [, term] = / rules in term (\d+)$/.exec(last ?? '') ?? []
  return term === undefined ? undefined : Number(term)
}

async function commonTerm(roots: readonly Program[]): Promise<number> {
  const term = await eventually(
    'all name one arbiter',
    () => {
      const terms = new Set(roots.map(termSeenBy))
      const [term] = terms
      return terms.size === 1 && term !== undefined ? term : false
    },
    10_000,
  )
  return Number(term)
}

/** A new electorate has to be complete once: waits until so many electors have that on disk. */
async function complete(electors: number): Promise<void> {
  const directory = join(runtimeDir.path, 'state', `greenroom-${process.getuid?.()}`, 'test', 'votes')
  const settled = (): number =>
    readdirSync(directory).filter(
      (file) => file.endsWith('.json') && readFileSync(join(directory, file), 'utf8').includes('"settled":true'),
    ).length
  await eventually('all electors know each other', () => settled() === electors, 10_000)
}

async function kill(root: Program): Promise<void> {
  root.kill('SIGKILL')
  await root.waitForExit()
}

describe.each(['a,b,c', '3'])('three electors, declared as %s', (quorum) => {
  test('have no arbiter when two are killed, and elect one in a later term when one returns', async () => {
    const [a, b, c] = await Promise.all(['a', 'b', 'c'].map((name) => startElector(name, quorum)))
    if (a === undefined || b === undefined || c === undefined) throw new Error('there are three')
    await complete(3)
    const first = await commonTerm([a, b, c])
    await Promise.all([kill(a), kill(b)])
    await eventually('the third knows that nobody rules', () => termSeenBy(c) === undefined)
    const back = await startElector('a', quorum)
    const second = await commonTerm([back, c])
    expect(second).toBeGreaterThan(first)
  })
})

describe('an elector', () => {
  test('is refused if one of its name runs on the same machine', async () => {
    await startElector('a', 'a,b,c')
    const env = { GREENROOM_QUORUM: 'a,b,c', XDG_STATE_HOME: join(runtimeDir.path, 'state') }
    const twin = await startProgram(program, { args: ['test', 'a'], env })
    await twin.waitForLine(/is elector 'a' of mesh 'test' already/)
    expect((await twin.waitForExit()).code).toBe(1)
  })

  test('waits for all others before the first election, and logs which are missing', async () => {
    const [a, b] = [await startElector('a', 'a,b,c'), await startElector('b', 'a,b,c')]
    await a.waitForLine(/the electorate is not complete and has no arbiter: it waits for 'c'/)
    expect([termSeenBy(a), termSeenBy(b)]).toEqual([undefined, undefined])
    await commonTerm([a, b, await startElector('c', 'a,b,c')])
  })

  test('warns of a peer with a different electorate, and does not count its vote', async () => {
    const a = await startElector('a', 'a,b')
    const b = await startElector('b', 'b,c')
    await Promise.any([a, b].map((root) => root.waitForLine(/has a different electorate/)))
    expect([termSeenBy(a), termSeenBy(b)]).toEqual([undefined, undefined])
  })
})

test('an arbiter that stops gracefully hands over well within a lease', async () => {
  // The bound comes from the lease and cannot scale with the machine, so these electors have a longer lease.
  const onLan = new URL('../fixtures/elector-program.ts', import.meta.url)
  const roots = await Promise.all(['a', 'b', 'c'].map((name) => startElector(name, 'a,b,c', onLan)))
  await complete(3)
  const first = await commonTerm(roots)
  const arbiter = roots.find((root) => {
    const [, id = 'nobody'] = /^joined (\S+)/.exec(root.stdout[0] ?? '') ?? []
    return root.stdout.findLast((line) => line.includes('rules'))?.startsWith(id)
  })
  if (arbiter === undefined) throw new Error('the arbiter is one of them')
  arbiter.kill('SIGTERM')
  const asked = performance.now()
  const others = roots.filter((root) => root !== arbiter)
  await eventually('the others have a later term', () => others.every((root) => (termSeenBy(root) ?? 0) > first))
  // At least this much of the lease is left at any moment.
  expect(performance.now() - asked).toBeLessThan(profiles.lan.lease - profiles.lan.heartbeat)
  await arbiter.waitForExit()
})
