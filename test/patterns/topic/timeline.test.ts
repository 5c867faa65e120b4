import { expect, test } from 'vitest'
import { Timeline } from '../../../patterns/topic/timeline.ts'

test('a timeline never counts too few messages, and at most an eighth too many', () => {
  const timeline = new Timeline()
  const count = 50_000
  for (let position = 0; position < count; position++) timeline.add(position, 10 * position)
  for (let missed = 1; missed < count; missed *= 3) {
    const counted = count - timeline.firstSince(10 * (count - missed))
    expect(counted).toBeGreaterThanOrEqual(missed)
    expect(counted).toBeLessThanOrEqual(missed * 1.125)
  }
  expect(timeline.firstSince(10 * count)).toBe(Infinity)
})
