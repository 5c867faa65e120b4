// A gateway, and the member as its child: node gateway-process.ts <system> <folder>
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import { acceptPages, invite, openNursery, run } from '../../index.ts'
import { answer } from '../timing/instruments.ts'
import { ask, boards, instruments, set } from './boards.ts'
import { count, lists } from './lists.ts'
import { serveParent } from './remote.ts'
import { type Board, type Gateway, type System, timeBurst } from './workload.ts'

const [system, folder] = process.argv.slice(2) as [System, string]
const can = ['call board#$watch', 'call list#*', 'subscribe news']
const CALLS_IN_FLIGHT = 64
/** That of the page which has connected last. */
let lastSocket: Socket | undefined

async function acceptUsers(): Promise<string> {
  const server = createServer().unref()
  server.on('connection', (socket) => {
    lastSocket = socket
  })
  await acceptPages(server, {
    path: '/mesh',
    authenticate: (request) => ({ user: new URL(request.url!, 'http://site').searchParams.get('user')!, can }),
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return `ws://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`
}

async function inviteAll(): Promise<string> {
  return await invite('crowd', { can, maxConnections: 16_000, maxCalls: 20_000 })
}

async function setAll(keys: readonly string[], board: Board): Promise<void> {
  const remaining = keys.values()
  const work = async (): Promise<void> => {
    for (const key of remaining) await boards.get(key).run(set, board)
  }
  await Promise.all(Array.from({ length: CALLS_IN_FLIGHT }, work))
}

await run(
  () =>
    openNursery(async (nursery) => {
      const store = `sqlite:${join(folder, 'boards.db')}`
      const member = await nursery.startActor('member', { modules: [boards, lists, instruments], store })
      const address = system === 'users' ? await acceptUsers() : await inviteAll()
      await serveParent({
        address: () => address,
        set: setAll,
        ask: async (question, ofMember = question) => (await member.run(ask, ofMember)) + (await answer(question)),
        burst: async () => await timeBurst(() => lists.get('of an actor').run(count)),
        sentBytes: () => lastSocket?.bytesWritten ?? 0,
      } satisfies Gateway)
      nursery.cancel()
    }),
  { mesh: 'crowd', profile: 'lan', ...(system === 'users' ? {} : { gateway: 'ws://127.0.0.1:0' }) },
)
