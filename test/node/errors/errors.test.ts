import { describe, expect, test } from 'vitest'
import {
  ActorDied,
  ActorTooSlow,
  BootFailed,
  Cancelled,
  DeadlineExceeded,
  describeError,
  GreenroomError,
  InvalidArgument,
  LimitExceeded,
  NotExposed,
  ProtocolError,
  RemoteActorError,
  showActor,
} from '../../../node/errors/errors.ts'

const gretchen = { name: 'gretchen', id: '12D3KooWQxabcdefgh' }

const all: [GreenroomError, string][] = [
  [new Cancelled('donny', 'enough'), 'CANCELLED'],
  [new DeadlineExceeded(5), 'DEADLINE_EXCEEDED'],
  [new RemoteActorError(gretchen, ['gretchen'], new RangeError('boom'), ''), 'REMOTE_ACTOR_ERROR'],
  [new ActorDied(gretchen, 'exit code 1'), 'ACTOR_DIED'],
  [new NotExposed('film#hi', 'film#hi is not exposed'), 'NOT_EXPOSED'],
  [new ActorTooSlow(gretchen, 1_000), 'ACTOR_TOO_SLOW'],
  [new BootFailed('gretchen', 'exit code 1'), 'BOOT_FAILED'],
  [new ProtocolError('garbage'), 'PROTOCOL'],
  [new LimitExceeded('MAX_FRAME_BYTES', 'too large'), 'LIMIT_EXCEEDED'],
  [new InvalidArgument('wrong'), 'INVALID_ARGUMENT'],
]

describe('every error', () => {
  test.each(all)('%s is a GreenroomError with a code, named after its class', (error, code) => {
    expect(error.code).toBe(code)
    expect(error.name).toBe(error.constructor.name)
    expect(error).toBeInstanceOf(GreenroomError)
    expect(error).toBeInstanceOf(Error)
  })
})

test('describeError uses the class name of an error that sets no name', () => {
  class SoldOut extends Error {}
  expect(describeError(new SoldOut('no seats'))).toBe('SoldOut: no seats')
  expect(describeError(new SoldOut())).toBe('SoldOut')
})

describe('error messages', () => {
  test('RemoteActorError names the actor, the cause and the intermediate actors', () => {
    const cause = new RangeError('boom')
    const error = new RemoteActorError(gretchen, ['gretchen', 'donny', 'walter'], cause, 'stack')
    expect(error.message).toBe('gretchen (abcdefgh) raised RangeError: boom (via donny, walter)')
    expect(error.cause).toBe(cause)
  })

  test('RemoteActorError omits "via" for a direct call', () => {
    const error = new RemoteActorError(gretchen, ['gretchen'], 'just a string', '')
    expect(error.message).toBe('gretchen (abcdefgh) raised just a string')
  })

  test('LimitExceeded names the limit', () => {
    expect(new LimitExceeded('MAX_FRAME_BYTES', 'too large').message).toBe('too large (limit MAX_FRAME_BYTES)')
  })

  test('showActor adds the end of the peer id to the name', () => {
    expect(showActor(gretchen)).toBe('gretchen (abcdefgh)')
  })
})

test.each([
  [new RangeError('boom'), 'RangeError: boom'],
  [new RangeError(), 'RangeError'],
  ['text', 'text'],
  [undefined, 'undefined'],
  [{ a: 1, b: 2n }, '{"a":1,"b":"2n"}'],
  [{ a: 'x'.repeat(1_000) }, `{"a":"${'x'.repeat(293)}…`],
  [new URL('https://example.com/'), 'https://example.com/'],
  [Symbol('s'), 'Symbol(s)'],
  [Object.create(null), '{}'],
])('describeError shows any thrown value in one line: %s', (thrown, line) => {
  expect(describeError(thrown)).toBe(line)
})

test('describeError does not throw for a value that contains itself', () => {
  const loop = { self: {} }
  loop.self = loop
  expect(describeError(loop)).toBe('a value that cannot be shown')
})
