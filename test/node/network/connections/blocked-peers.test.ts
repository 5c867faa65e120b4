import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { BlockedPeers, MAX_BLOCKED_PEERS } from '../../../../node/network/connections/blocked-peers.ts'

test('a block applies to one peer and expires', () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(1_000)
  onTestFinished(() => now.mockRestore())
  const barred = new BlockedPeers()
  barred.block('one', 20)
  expect([barred.has('one'), barred.has('other')]).toEqual([true, false])
  now.mockReturnValue(1_025)
  expect(barred.has('one')).toBe(false)
})

test('blocking a peer again extends the block', async () => {
  const barred = new BlockedPeers()
  barred.block('one', 5)
  barred.block('one', 100_000)
  await delay(10)
  expect(barred.has('one')).toBe(true)
})

test('above MAX_BLOCKED_PEERS the oldest block is dropped', () => {
  const barred = new BlockedPeers()
  for (let i = 0; i <= MAX_BLOCKED_PEERS; i++) barred.block(`peer ${i}`, 100_000)
  expect(barred.has('peer 0')).toBe(false)
  expect(barred.has('peer 1')).toBe(true)
  expect(barred.has(`peer ${MAX_BLOCKED_PEERS}`)).toBe(true)
})
