// A transfer that outlasts the timeouts for silence keeps its connection. Yamux confirms only each 128 KiB of a stream.
import { expect, test } from 'vitest'
import { openTestMesh } from '../../../testing/index.ts'
import { joinMesh } from '../../../web/index.ts'
import { PAGE_PING_MS, PAGE_SILENT_PINGS } from '../../../web/pulse.ts'
import { deadline } from '../../support/headroom.ts'
import { fill, notes } from './fixtures/notes.ts'
import { openLink } from './link.ts'
import { openService } from './support.ts'

const TRANSFER_MS = deadline(120_000)

/** A page that cannot reconnect, on a link of this speed. */
async function openSlowPage(stack: AsyncDisposableStack, name: string, bytesPerSecond: number) {
  const mesh = stack.use(await openTestMesh({ mesh: name, modules: [notes] }))
  const service = stack.use(await openService(mesh))
  const link = stack.use(await openLink(service.port))
  const page = stack.use(await joinMesh({ url: `${link.url}?user=ada` }))
  link.isOffline = true
  link.throttle(bytesPerSecond)
  const statuses: string[] = []
  page.onStatus((status) => statuses.push(status))
  const note = (key: string) => page.entity<typeof notes>('note', key).with({ timeoutMs: TRANSFER_MS })
  return { mesh, link, page, statuses, note }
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
