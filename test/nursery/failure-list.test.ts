import { expect, test } from 'vitest'
import { ActorDied, TooManyRestarts } from '../../index.ts'
import { FailureList } from '../../nursery/task-group.ts'

const actor = { name: 'donny', id: '12D3KooWQxabcdefgh' }
const death = new ActorDied(actor, 'it was killed')
const unsent = new ActorDied(actor, 'the call was not sent', { cause: death, mayHaveRun: false })
const givenUp = new TooManyRestarts('donny', 3, 5_000, { cause: death })
const other = new Error('other')

test.each<[string, unknown[], unknown[]]>([
  ['an object counts once', [other, death, other], [other, death]],
  ['equal strings count each', ['no', 'no'], ['no', 'no']],
  ['a death replaces a call that it left unsent', [unsent, other, death], [death, other]],
  ['a death includes a later unsent call', [death, unsent], [death]],
  ['a TooManyRestarts replaces its cause', [other, unsent, death, givenUp], [other, givenUp]],
  ['a TooManyRestarts includes its later cause', [givenUp, unsent, death], [givenUp]],
])("among a nursery's failures, %s", (_, thrown, listed) => {
  const failures = new FailureList()
  for (const error of thrown) failures.add({ error })
  expect(failures.all.map(({ error }) => error)).toEqual(listed)
})
