import { expect, test } from 'vitest'
import { InvalidArgument, joinMesh, openNursery, sleep, waitForActor } from '../../../index.ts'
import { type ActorTree, describeTree, showTree } from '../../../observe.ts'
import { MAX_TREE_CHILDREN, MAX_TREE_ENTRIES, MAX_TREE_TEXT } from '../../../nursery/events/actor-tree.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { describeActor } from '../../../nursery/inspect/describe-tree.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'

expectNothingLeft()

test('limits waits, texts and children, and counts what it leaves out', async () => {
  await using _mesh = await joinMesh({ name: 'opera' })
  await openNursery(async (nursery) => {
    for (let i = 0; i < 60; i++) nursery.start(async () => await sleep(600_000))
    const gone = 'x'.repeat(250)
    nursery.start(async () => await waitForActor(gone))
    const tree = await describeTree()
    expect(tree.waits).toHaveLength(MAX_TREE_ENTRIES)
    expect(tree.leftOut).toBe(61 - MAX_TREE_ENTRIES)
    expect(tree.nurseries[0]?.children).toHaveLength(61)
    const less = await describeActor(currentRuntime(), { timeoutMs: 100, children: 10 })
    expect(less.nurseries[0]).toMatchObject({ leftOut: 51 })
    expect(less.nurseries[0]?.children).toHaveLength(10)
    expect(showTree(less)).toContain('… and 51 more')
    const few = await describeActor(currentRuntime(), { timeoutMs: 100, children: 10, entries: 7 })
    expect(few).toMatchObject({ waits: { length: 7 }, serves: [], leftOut: 61 - 7 })
    expect(MAX_TREE_CHILDREN).toBeGreaterThan(1_000)
    nursery.cancel()
  })
  await openNursery(async (nursery) => {
    const gone = 'x'.repeat(250)
    nursery.start(async () => await waitForActor(gone))
    const [wait] = (await describeTree()).waits
    expect(wait?.what).toHaveLength(MAX_TREE_TEXT)
    nursery.cancel()
  })
})

test('a finished wait leaves the tree', async () => {
  await using _mesh = await joinMesh({ name: 'opera' })
  await sleep(1)
  await expect(waitForActor('opera')).resolves.toBeDefined()
  expect((await describeTree()).waits).toEqual([])
})

test('describeTree and showTree refuse invalid arguments', async () => {
  await expect(describeTree()).rejects.toMatchObject({ code: 'NO_ACTOR' })
  expect(await failureOf(describeTree({ timeoutMs: 0 }))).toBeInstanceOf(InvalidArgument)
  expect(await failureOf(describeTree({ timeoutMs: Number.NaN }))).toBeInstanceOf(InvalidArgument)
  expect(() => showTree(undefined as never)).toThrow('showTree takes the result of describeTree(), got undefined')
})

test('the text of a tree has one line for each entry, however its names are written', () => {
  const at = 10_000_000
  const empty = { at, cancelled: undefined, waits: [], serves: [], nurseries: [], leftOut: 0 }
  const tree: ActorTree = {
    ...empty,
    name: 'opera',
    id: '12D3KooWaaaabbbb',
    pid: 10,
    since: at - 90_500,
    waits: [{ what: 'sleeping for 5 ms', since: at - 1_250 }],
    nurseries: [
      {
        since: at - 4_000,
        cancelled: 'opera: nursery.cancel()',
        leftOut: 3,
        ended: [
          {
            kind: 'one-shot',
            name: 'extra',
            id: '12D3KooWffffgggg',
            since: at - 9_000,
            endedAt: at - 2_000,
            outcome: 'failed',
            why: 'RangeError: stage\nfright',
            restarts: 0,
          },
        ],
        children: [
          {
            kind: 'actor',
            name: 'fat\nlady',
            id: '12D3KooWccccdddd',
            outcome: 'running',
            pid: 11,
            startMethod: 'warm',
            since: at - 7_300_000,
            restarts: 2,
            lastRestart: { at: at - 61_000, why: 'it fell\nover', delayMs: 100 },
            actor: {
              ...empty,
              name: 'fat\nlady',
              id: '12D3KooWccccdddd',
              pid: 11,
              since: at,
              serves: [{ functionId: 'hall#sing', caller: { name: '', id: '12D3KooWeeeeffff' }, since: at }],
            },
          },
          {
            kind: 'actor',
            name: 'understudy',
            id: '12D3KooWhhhhjjjj',
            hostingRoot: { name: 'ber\nlin', id: '12D3KooWkkkkllll' },
            outcome: 'running',
            pid: 12,
            startMethod: 'process',
            since: at,
            restarts: 0,
          },
          {
            kind: 'task',
            name: 'prompter',
            id: '',
            outcome: 'running',
            pid: undefined,
            startMethod: undefined,
            since: at,
            restarts: 0,
          },
        ],
      },
    ],
  }
  expect(showTree(tree).split('\n')).toEqual([
    'opera (…aaaabbbb, process 10, up for 1 min 30 s)',
    '├─ is sleeping for 5 ms (1.3 s)',
    '└─ nursery (open for 4.0 s), CANCELLED by opera: nursery.cancel()',
    '   ├─ actor fat lady (…ccccdddd, warm, process 11): 2 restarts, the last one 1 min 1 s ago (it fell over), since 2 h 1 min',
    '   │  └─ runs hall#sing for …eeeeffff (0.0 s)',
    '   ├─ actor understudy (…hhhhjjjj, process 12 on ber lin): since 0.0 s',
    '   ├─ task prompter: since 0.0 s',
    '   ├─ … and 3 more',
    '   └─ one-shot extra failed 2.0 s ago: RangeError: stage fright',
  ])
  Object.assign(tree.nurseries[0]!.children[1]!, { pid: undefined })
  expect(showTree(tree)).toContain('actor understudy (…hhhhjjjj, no process yet on ber lin)')
})
