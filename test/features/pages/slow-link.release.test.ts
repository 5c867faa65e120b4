// A transfer that outlasts the timeouts for silence keeps its connection. Yamux confirms only each 128 KiB of a stream.
import { expect, test } from 'vitest'
import { openTestMesh } from '../../../testing/index.ts'
import { joinMesh } from '../../../web/index.ts'
import { PAGE_PING_MS, PAGE_SILENT_PINGS } from '../../../web/pulse.ts'
import { deadline } from '../../support/headroom.ts'
import { fill, notes } from './fixtures/notes.ts'
import { transfers } from './fixtures/transfers.ts'
import { openLink } from './link.ts'
import { openService } from './support.ts'

const TRANSFER_MS = deadline(120_000)

/** A page that cannot reconnect, on a link of this speed. */
async function openSlowPage(stack: AsyncDisposableStack, name: string, bytesPerSecond: number) {
  const mesh = stack.use(await openTestMesh({ mesh: name, modules: [notes, transfers] }))
  const authenticate = () => ({ user: 'ada', can: ['call note#*', 'call transfers#*'] })
  const service = stack.use(await openService(mesh, { authenticate }))
  const link = stack.use(await openLink(service.port))
  const page = stack.use(await joinMesh({ url: link.url }))
  link.isOffline = true
  link.throttle(bytesPerSecond)
  const statuses: string[] = []
  page.onStatus((status) => statuses.push(status))
  const note = (key: string) => page.entity<typeof notes>('note', key).with({ timeoutMs: TRANSFER_MS })
  return { mesh, link, page, statuses, note, root: page.portal('test') }
}

test.concurrent('slow uploads are not taken for silence', { timeout: TRANSFER_MS }, async () => {
  await using stack = new AsyncDisposableStack()
  const { link, statuses, note } = await openSlowPage(stack, 'upload', 8_000)
  await Promise.all(['a', 'b'].map((key) => note(key).run('fill', ['x'.repeat(250_000)])))
  expect(statuses).toEqual([])
  // Whether a longer pause ends the connection depends on when the page's checks fall.
  const pauses = link.serviceWrites.slice(1).map((at, index) => at - link.serviceWrites[index]!)
  expect(Math.max(...pauses)).toBeLessThan((PAGE_PING_MS * PAGE_SILENT_PINGS) / 2)
})

test.concurrent('a slow download is not taken for silence', { timeout: TRANSFER_MS }, async () => {
  await using stack = new AsyncDisposableStack()
  const { mesh, page, statuses, note } = await openSlowPage(stack, 'download', 3_000)
  await mesh.act(() => notes.get('long').run(fill, ['x'.repeat(125_000)]))
  await Promise.race([note('long').watch().next(), new Promise((resolve) => page.onStatus(resolve))])
  expect(statuses).toEqual([])
  expect(await note('long').run('peek')).toBe(0)
})

// An entity's call would hide a failure, because the page repeats it.
test.concurrent('a large result waits for a stream that is behind an upload', { timeout: TRANSFER_MS }, async () => {
  await using stack = new AsyncDisposableStack()
  const { root, statuses } = await openSlowPage(stack, 'both', 12_000)
  const [uploaded, downloaded] = await Promise.all([
    root.call('transfers#upload', new Uint8Array(200_000)),
    root.call('transfers#download', 200_000),
  ])
  expect(uploaded).toBe(200_000)
  expect(downloaded).toHaveLength(200_000)
  expect(statuses).toEqual([])
})

test.concurrent('many uploads wait for each other', { timeout: TRANSFER_MS }, async () => {
  await using stack = new AsyncDisposableStack()
  const { root, statuses } = await openSlowPage(stack, 'crowd', 128_000)
  const lengths = Array<number>(24).fill(300_000)
  expect(await Promise.all(lengths.map((length) => root.call('transfers#upload', new Uint8Array(length))))).toEqual(
    lengths,
  )
  expect(statuses).toEqual([])
})
