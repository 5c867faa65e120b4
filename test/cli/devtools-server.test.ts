import { once } from 'node:events'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { serveDevTools } from '../../cli/features/debug/devtools-server.ts'

// Security: Take over the debugger of `greenroom attach`
test('attach tells its URL to nobody, and serves no web page', async () => {
  using server = await serveDevTools(0)
  const { host, pathname } = new URL(server.url)
  for (const path of ['/', '/json', '/json/list', '/json/version']) {
    const response = await fetch(`http://${host}${path}`, { headers: { connection: 'close' } })
    expect([response.status, await response.text()]).toEqual([404, expect.not.stringContaining(pathname.slice(1))])
  }
  await expect(once(new WebSocket(`ws://${host}/`), 'open')).rejects.toThrow('403')
  for (const headers of [{ origin: 'http://localhost' }, { host: 'rebound.test' }])
    await expect(once(new WebSocket(server.url, { headers }), 'open')).rejects.toThrow('403')
  await once(new WebSocket(server.url), 'open')
})
