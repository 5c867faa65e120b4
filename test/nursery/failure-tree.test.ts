import { describe, expect, test } from 'vitest'
import { RemoteActorError } from '../../index.ts'
import { type Failure, failureTree, MAX_TREE_CAUSES, MAX_TREE_LINES } from '../../nursery/failure-tree.ts'

const from = (name: string, path: string[], cause: unknown): RemoteActorError =>
  new RemoteActorError({ name, id: `12D3KooW${name.padEnd(8, 'x')}` }, path, cause, '')
const tree = (...errors: unknown[]): string =>
  failureTree(
    'root',
    errors.map((error): Failure => ({ error })),
  )

describe('the text of several failures', () => {
  test('is a tree with the actor and path of each error', () => {
    const below = new AggregateError(
      [],
      failureTree('middle', [
        { error: from('b1', ['b1'], new RangeError('one')) },
        { error: new TypeError('two'), by: 'the block' },
      ]),
    )
    const text = failureTree('root', [
      { error: from('middle', ['middle'], below) },
      { error: from('far', ['far', 'between', 'near'], new Error('three')) },
      { error: new Error('four', { cause: new RangeError('five') }), by: 'task watch' },
    ])
    expect(text).toBe(
      [
        '3 failures in a nursery of root:',
        '├─ middle (middlexx) raised AggregateError: 2 failures in a nursery of middle:',
        '│  ├─ b1 (b1xxxxxx) raised RangeError: one',
        '│  └─ the block: TypeError: two',
        '├─ far (farxxxxx) (via between, near) raised Error: three',
        '└─ task watch: Error: four',
        '   caused by RangeError: five',
      ].join('\n'),
    )
  })

  test('shows both errors of a SuppressedError, the cause first', () => {
    expect(tree(new SuppressedError(new TypeError('closing'), new RangeError('block'), 'both'), 1)).toBe(
      [
        '2 failures in a nursery of root:',
        '├─ RangeError: block',
        '│  then a disposal raised TypeError: closing',
        '└─ 1',
      ].join('\n'),
    )
  })

  test('limits lines and causes, and copes with unprintable values', () => {
    const many = tree(...Array.from({ length: 5_000 }, (_, i) => new Error(`number ${i}`)))
    expect(many.split('\n').length).toBe(MAX_TREE_LINES)
    expect(many).toContain(`└─ … and ${5_000 - MAX_TREE_LINES + 2} more of 5000`)
    const circle: Error = new Error('round')
    circle.cause = new Error('and', { cause: circle })
    const unprintable = { self: {} }
    unprintable.self = unprintable
    expect(tree(circle, unprintable).split('\n').length).toBeLessThanOrEqual(MAX_TREE_CAUSES + 3)
    expect(tree(circle, unprintable)).toContain('a value that cannot be shown')
  })
})
