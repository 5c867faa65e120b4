import { expect, test } from 'vitest'
import { CallWindow } from '../../durable/client/call-window.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'

const keys = (length: number): string[] => Array.from({ length }, (_, i) => `k${i}`)

test('keys that always have a next call take turns with a waiting key', async () => {
  const [window, scope] = [new CallWindow(), new CancelScope()]
  const sent: string[] = []
  const call = async (key: string): Promise<void> => {
    await window.acquire(key, 'f', false, scope)
    sent.push(key)
  }
  for (const key of [...keys(3_072), ...keys(3_072), 'waiting']) void call(key)
  for (let i = 0; i < 10_000; i++) {
    await Promise.resolve()
    window.release(sent[i]!)
    void call(sent[i]!)
  }
  expect(sent.includes('waiting')).toBe(true)
})

test('keys that wait for a hanging function do not count against the one before it', () => {
  const [window, scope] = [new CallWindow(), new CancelScope()]
  for (const key of keys(3_072)) {
    void window.acquire(key, 'quick', false, scope)
    void window.acquire(key, 'hang', false, scope)
    window.release(key)
  }
  expect(window.acquire('idle', 'quick', false, scope)).toBeUndefined()
})
