import { expect, test } from 'vitest'
import { describeFailure, MAX_PROBLEM_TEXT } from '../../deploy/runtime/explain-boot-failure.ts'
import { ActorDied } from '../../index.ts'

const PROJECT = 'file:///home/ada/my%20shop/'
const OWN_FRAME = `    at serve (${PROJECT}shop.ts:3:9)`

function thrownAt(frames: readonly string[], message: string): Error {
  return Object.assign(new Error(message), { stack: [`Error: ${message}`, ...frames].join('\n') })
}

function describeCrash(cause: Error): string {
  const death = new ActorDied({ name: 'shop', id: '' }, `${String(cause)} (uncaught)`, { cause })
  return describeFailure(death, 'shop', PROJECT)
}

test("a failure shows the project's frames, and none of a dependency or of Node", () => {
  const own = ['    at open (/home/ada/my shop/till.cjs:1:2)', OWN_FRAME]
  const others = ['    at read (node:fs:1:1)', `    at query (${PROJECT}node_modules/pg/index.js:1:1)`]
  const lines = describeCrash(thrownAt([...others, ...own], 'no till')).split('\n')
  expect(lines).toEqual(['Error: no till (uncaught)', ...own])
})

test('a failure shows the frames of causes and aggregated errors, each once', () => {
  const cause = new AggregateError([thrownAt([OWN_FRAME], 'a'), thrownAt([OWN_FRAME], 'b')], 'refused')
  expect(describeCrash(new Error('fetch failed', { cause }))).toBe(
    `Error: fetch failed (uncaught); caused by AggregateError: refused\n${OWN_FRAME}`,
  )
})

test('a long message is cut, and leaves room for the frames', () => {
  const text = describeCrash(thrownAt([OWN_FRAME], 'x'.repeat(10_000)))
  expect(text.length).toBeLessThanOrEqual(MAX_PROBLEM_TEXT)
  expect(text).toContain(OWN_FRAME)
})
