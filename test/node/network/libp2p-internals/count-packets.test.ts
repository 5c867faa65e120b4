import { expect, test } from 'vitest'
import { libp2pMetrics } from '../../../../telemetry/libp2p-metrics.ts'
import { eventually } from '../../../support/eventually.ts'
import { hostPair, isFast, Sink } from '../../fixtures/fast-path-pair.ts'

test('a host with metrics keeps the fast path, and counts its packets', async () => {
  const metrics = libp2pMetrics()
  const count = async (name: string): Promise<number> =>
    Number(new RegExp(`^libp2p_noise_${name}_total (\\d+)`, 'm').exec(await metrics.read())?.[1])
  await using pair = await hostPair('on', 'on', undefined, metrics.component)
  expect(isFast(pair.near)).toBe(true)
  const [near, far] = await pair.open()
  for (const [name, from, to] of [
    ['encrypted_packets', near, far],
    ['decrypted_packets', far, near],
  ] as const) {
    const sink = new Sink(to)
    const before = await count(name)
    for (let i = 0; i < 100; i++) from.send(new Uint8Array(10))
    await eventually('the bytes arrive', () => sink.bytes === 1_000)
    // The hosts also exchange a few packets of their own.
    expect(Math.floor(((await count(name)) - before) / 100)).toBe(1)
  }
  pair.far.socket.socket.write(Buffer.from([0, 20, ...new Uint8Array(20)]))
  await eventually('the connection closes', () => pair.near.connection.status !== 'open')
  expect(await count('decrypt_errors')).toBe(1)
})
