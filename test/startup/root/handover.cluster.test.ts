import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, test, vi } from 'vitest'
import { joinMesh, type MeshOptions, moveOnAfter, run } from '../../../index.ts'
import { freePort } from '../../deploy/site.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import type { Program } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { beginDrain, expectWholeDrain, READER, SHOP, startWith, stopAll, untilLines } from './support/reload.ts'

vi.setConfig({ testTimeout: deadline(60_000) })
const runtime = useRuntimeDir()
expectNothingLeft()

async function startRead(options: MeshOptions): Promise<{ old: Program; reader: Program }> {
  const old = await startWith(SHOP, { drainMs: 600_000, ...options })
  await old.waitForLine('serving')
  const reader = await startWith(READER, {})
  await untilLines(reader, 'reads', 2)
  return { old, reader }
}

test.each(['127.0.0.1:PORT', 'ws://127.0.0.1:PORT', 'sp+tcp://127.0.0.1:PORT', 'sp+ipc://PATH'])(
  'a draining root leaves %s to its next version, keeps its streams and takes new callers',
  async (address) => {
    const listen = [address.replace('PORT', String(await freePort())).replace('PATH', `${runtime.path}/shop`)]
    const { old, reader } = await startRead({ listen })
    await beginDrain(old)
    const next = await startWith(SHOP, { listen })
    await next.waitForLine('serving')
    const late = await startWith(READER, {})
    await expectWholeDrain(old, [reader, late])
    expect([...old.stderr, ...next.stderr]).toEqual(QUIET)

    const last = await startWith(READER, {})
    await last.waitForLine(`reads shop ${next.pid}`)
    await stopAll(reader, late, last, next)
  },
)

test('a draining root serves its metrics until the next version asks, and that one passes its ports on too', async () => {
  const port = await freePort()
  const listen = [`127.0.0.1:${await freePort()}`, `ws://127.0.0.1:${await freePort()}`]
  const options = { listen, metrics: `127.0.0.1:${port}`, drainMs: 600_000 }
  const { old, reader } = await startRead(options)
  const versions = [old]
  while (versions.length < 4) {
    await beginDrain(versions.at(-1)!)
    const response = await fetch(`http://127.0.0.1:${port}/metrics`, { headers: { connection: 'close' } })
    expect(await response.text()).toContain('clerk')
    versions.push(await startWith(SHOP, options))
    await versions.at(-1)!.waitForLine('serving')
    await untilLines(reader, 'reads', 2 * versions.length)
  }
  reader.endInput()
  await untilLines(reader, 'finished', 8)
  for (const drained of versions.slice(0, -1)) await drained.waitForExit()
  await stopAll(reader, versions.at(-1)!)
})

test.each(['running', 'frozen'])('a root that is %s, and does not drain, keeps its port', async (state) => {
  const listen = [`127.0.0.1:${await freePort()}`]
  const old = await startWith(SHOP, { listen })
  await old.waitForLine('serving')
  if (state === 'frozen') old.kill('SIGSTOP')
  const next = await startWith(SHOP, { listen })
  await next.waitForLine('CANNOT_LISTEN')
  await next.waitForExit()
  old.kill('SIGCONT')
  await stopAll(old)
})

test.each<[string, 'ended' | 'been killed', (port: number) => MeshOptions]>([
  ['kept identity', 'ended', (port) => ({ identity: 'kept', listen: [`127.0.0.1:${port}`] })],
  ['kept identity', 'been killed', (port) => ({ identity: 'kept', listen: [`127.0.0.1:${port}`] })],
  ['gateway', 'ended', (port) => ({ gateway: { listen: [`127.0.0.1:${port}`] } })],
  ['votes', 'ended', () => ({ arbiter: { quorum: ['shop'] } })],
  ['code cache', 'ended', () => ({ allowCode: true })],
])('the next version takes the %s when the draining root has %s', async (lock, end, optionsAt) => {
  const options = optionsAt(await freePort())
  const { old, reader } = await startRead(options)
  await beginDrain(old)
  const next = await startWith(SHOP, options)
  await next.waitForLine(new RegExp(`waiting .* ${lock}`))
  if (end === 'ended') reader.endInput()
  else old.kill()
  await next.waitForLine('serving')
  await reader.waitForLine(`reads shop ${next.pid}`)
  await old.waitForExit()
  await stopAll(reader, next)
})

test('a draining root takes its port back from each next version that has ended', async () => {
  const port = await freePort()
  const listen = [`127.0.0.1:${port}`]
  const { old, reader } = await startRead({ listen })
  await beginDrain(old)
  for (const signal of ['SIGINT', 'SIGKILL'] as const) {
    const next = await startWith(SHOP, { listen })
    await next.waitForLine('serving')
    next.kill(signal)
    await next.waitForExit()
    await vi.waitFor(async () => await once(connect(port, '127.0.0.1').end().resume(), 'connect'), {
      timeout: deadline(5_000),
    })
  }
  reader.endInput()
  await reader.waitForLine(`finished shop ${old.pid}`)
  await old.waitForExit()
  expect(old.stderr).toEqual(QUIET)
  await stopAll(reader)
})

test('the next version takes a port for another transport, and under another name of its host', async () => {
  const [port, metrics, { address, family }] = [await freePort(), await freePort(), await lookup('localhost')]
  const { old, reader } = await startRead({ listen: [`127.0.0.1:${port}`], metrics: `localhost:${metrics}` })
  await beginDrain(old)
  const host = family === 6 ? `[${address}]` : address
  const next = await startWith(SHOP, { listen: [`ws://127.0.0.1:${port}`], metrics: `${host}:${metrics}` })
  await next.waitForLine('serving')
  await expectWholeDrain(old, [reader])
  await stopAll(reader, next)
})

test('the next version waits for the one lock that it shares, until a signal or a cancel', async () => {
  const { old, reader } = await startRead({ identity: 'kept' })
  await beginDrain(old)
  const options = { mesh: 'test', name: 'shop', identity: 'kept', allowCode: true } as const
  for (const [signal, code] of [
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const) {
    const next = await startWith(SHOP, options)
    const waiting = await next.waitForLine(/waiting .* kept identity$/)
    next.kill(signal)
    expect(await next.waitForExit()).toEqual({ code, signal: null })
    expect(next.stderr).toEqual([waiting])
  }
  await expect(run(() => {}, { ...options, signal: AbortSignal.timeout(500) })).rejects.toMatchObject({
    name: 'TimeoutError',
  })
  await moveOnAfter(500, async () => await joinMesh(options))
  reader.endInput()
  await old.waitForExit()
  await stopAll(reader)
})
