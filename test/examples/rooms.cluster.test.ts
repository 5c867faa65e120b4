import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { start } from './support/play.ts'

useRuntimeDir()
expectNothingLeft()

async function startServer() {
  const free = createServer().listen(0, 'localhost')
  await once(free, 'listening')
  const { port } = free.address() as { port: number }
  await free[Symbol.asyncDispose]()
  const program = await start('rooms', {}, [`${port}`])
  await program.waitForLine('http://', 20_000)
  return { port, program }
}

async function visit(port: number, name: string) {
  const socket = new WebSocket(`ws://localhost:${port}/?name=${name}`)
  const page = { lines: [], online: [], say: (line: string) => socket.send(line) }
  socket.addEventListener('message', ({ data }) => Object.assign(page, JSON.parse(data)))
  await once(socket, 'open')
  return page
}

test('a room keeps its lines and its watchers while two of three servers stop', async () => {
  const servers = [await startServer(), await startServer(), await startServer()]
  const pages = await Promise.all(['ada', 'bob', 'eve'].map((name, at) => visit(servers[at]!.port, name)))
  const eve = pages[2]!
  const said: string[] = []
  for (const [at, name] of ['ada', 'bob', 'eve'].entries()) {
    await eventually('eve sees who is online', () => eve.online.length === 3 - at)
    pages[at]!.say('hello')
    said.push(`${name}: hello`)
    await eventually('eve sees the line', () => eve.lines.length === said.length)
    servers[at]!.program.kill('SIGINT')
    expect(await servers[at]!.program.waitForExit()).toEqual({ code: 0, signal: null })
  }
  expect(eve.lines).toEqual(said)
})
