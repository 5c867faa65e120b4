import { on, once } from 'node:events'
import { currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import { CommandError, EXIT } from '../../kit/command-error.ts'
import { serveDevTools } from './devtools-server.ts'
import { withAgent } from './with-agent.ts'
import { withMesh } from '../../kit/mesh/with-mesh.ts'
import { showRef } from '../../kit/output/text.ts'
import type { DebugOptions } from './declare.ts'

/** Messages of the client that wait before its socket is paused. */
const BUFFERED_MESSAGES = 256

/** Tunnels one DevTools client to an actor, and ends with that client. Returns the exit code. */
export async function attach(given: string, options: DebugOptions['attach']): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const member = meshView.member(given)
    const { name, id } = member
    await withAgent(meshView, member, 'attach', async (agent) => {
      if (!(await agent.call('mayPause')))
        throw new CommandError(
          'DEBUG_FAILED',
          EXIT.failed,
          `${name} is a root and cannot dial this machine: attach on its own machine`,
        )
      using server = await serveDevTools(options.port ?? 0)
      const { url, devtoolsUrl } = server
      if (output.json) await output.item({ name, id, address: new URL(url).host, url, devtoolsUrl })
      else
        await output.line(
          `${showRef(member)} waits for one debugger at ${url}\n  Chrome:   ${devtoolsUrl}\n  VS Code:  "request": "attach", "websocketAddress": "${url}"`,
        )
      const lost = once(agent.signal, 'abort').then(() => Promise.reject(agent.signal.reason))
      const socket = await untilCancelled(currentScope(), Promise.race([server.client, lost]))
      const messages = on(socket, 'message', { close: ['close'], highWaterMark: BUFFERED_MESSAGES })
      socket.resume()
      for await (const text of agent.stream('tunnel', textsOf(messages)))
        await new Promise((sent) => socket.send(text, sent))
    })
  })
}

async function* textsOf(messages: AsyncIterator<unknown[]>): AsyncGenerator<string> {
  for (;;) {
    const next = await untilCancelled(currentScope(), messages.next())
    if (next.done === true) return
    yield String(next.value[0])
  }
}
