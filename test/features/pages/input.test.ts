import { once } from 'node:events'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { FrameSplitter } from '../../../features/pages/frame-splitter.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { openService, patiently } from './support.ts'

const [DATA, PING, SYN, FIN] = [0, 2, 1, 4]

function header(type: number, flags: number, stream: number, length: number): Buffer {
  const bytes = Buffer.from([0, type, 0, flags, 0, 0, 0, stream, 0, 0, 0, 0])
  bytes.writeUInt32BE(length, 8)
  return bytes
}

test('frames that are split anywhere keep their bytes and flags, and no data is held back', async () => {
  const sizes = fc.tuple(fc.nat(40_000), fc.array(fc.oneof(fc.nat(30), fc.nat(40_000))))
  const property = fc.asyncProperty(sizes, async ([size, cuts]) => {
    const [body, ping] = [Buffer.alloc(size, 'abcdefg'), header(PING, SYN, 0, 77)]
    const input = Buffer.concat([ping, header(DATA, SYN | FIN, 1, size), body, ping])
    const splitter = new FrameSplitter()
    const frames: Buffer[] = []
    let from = 0
    for (const to of [...cuts.toSorted((a, b) => a - b), Infinity]) {
      frames.push(...splitter.split(input.subarray(from, to)))
      from = to
      const passed = Buffer.concat(frames.map((frame) => frame.subarray(12)))
      expect(passed.equals(body.subarray(0, Math.max(0, to - 24)))).toBe(true)
    }
    expect([frames.shift(), frames.pop()]).toEqual([ping, ping])
    for (const [index, frame] of frames.entries()) {
      const flags = (index === 0 ? SYN : 0) | (index === frames.length - 1 ? FIN : 0)
      expect(frame.subarray(0, 12)).toEqual(header(DATA, flags, 1, frame.length - 12))
    }
  })
  await fc.assert(property, { seed: 57 })
})

test('the service answers HTTP in the middle of a flood of pings', async () => {
  await using mesh = await openTestMesh()
  await using service = await openService(mesh)
  const getHome = async () => await (await fetch(`http://127.0.0.1:${service.port}`)).text()
  const page = new WebSocket(`${service.url}?user=eve`)
  await Promise.all([once(page, 'message'), getHome()])
  let answeredBytes = 0
  page.on('message', (bytes: Buffer) => {
    answeredBytes += bytes.length
  })
  const pings = Buffer.alloc(12 * 20_000, header(PING, SYN, 0, 1))
  page.send(pings)
  await once(page, 'message')
  expect(await getHome()).toBe('home')
  expect(answeredBytes).toBeLessThan(pings.length)
  await expect.poll(() => answeredBytes, patiently).toBe(pings.length)
  page.terminate()
})
