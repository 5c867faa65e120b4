import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { Discovery } from '../../../discovery/shell/discovery.ts'
import { onAbsenceTimeout } from '../../../discovery/shell/follow-liveness.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('a departed peer times out unless it returns, and an unknown peer never does', () => {
  const shown = new Set(['dead later', 'back in time'])
  const known = new Set([...shown, 'dead'])
  const listeners = new Set<() => void>()
  const discovery = {
    state: {
      registry: {
        get: (id: string) => (shown.has(id) ? {} : undefined),
        stored: (id: string) => (shown.has(id) ? {} : undefined),
        tombstone: (id: string) => (known.has(id) && !shown.has(id) ? {} : undefined),
      },
    },
    onEvent: (listener: () => void) => {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
  } as unknown as Discovery
  const change = (how: () => void): void => {
    how()
    for (const listener of listeners) listener()
  }
  const given: string[] = []
  const unlink = [...known, 'unknown'].map((id) => onAbsenceTimeout(discovery, id, 1_000, () => given.push(id)))
  vi.advanceTimersByTime(500)
  change(() => shown.clear())
  vi.advanceTimersByTime(500)
  expect(given).toEqual(['dead'])
  change(() => shown.add('back in time'))
  vi.advanceTimersByTime(60_000)
  expect(given).toEqual(['dead', 'dead later'])
  for (const end of unlink) end()
  expect([listeners.size, vi.getTimerCount()]).toEqual([0, 0])
})
