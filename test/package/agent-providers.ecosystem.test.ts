// The workflow of docs/recipes/agent.md with real providers' packages. Each question has 200 messages and a photo.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { globSync, readFileSync } from 'node:fs'
import { cp, rm, writeFile } from 'node:fs/promises'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { beforeAll, describe, expect, test } from 'vitest'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { ANSWERS, DRAFT, errorBody } from './fixtures/agent/answers.ts'

const PACKAGES = [
  'ai@7.1.27',
  '@ai-sdk/anthropic@4.0.129',
  '@ai-sdk/google@4.0.150',
  '@ai-sdk/openai@4.0.145',
  'zod@4.7.4',
]
const KEY = 'sk_test_hunter2'
const PHOTO = randomBytes(900_000)
const SENT = { result: 'sent', draft: DRAFT }
const TOOL_TURNS = 8
const LIMIT_MS = 6_000
const LIMITS: Record<string, () => Record<string, string>> = {
  seconds: () => ({ 'retry-after': `${LIMIT_MS / 1_000}` }),
  milliseconds: () => ({ 'retry-after-ms': `${LIMIT_MS}` }),
  date: () => ({ 'retry-after': new Date(Date.now() + LIMIT_MS + 1_000).toUTCString() }),
}
const TOPICS = ['photo', 'long', 'busy', 'refused', ...Object.keys(LIMITS)]

let project: string

beforeAll(async () => {
  project = await newProject({ packages: PACKAGES })
  await cp(new URL('../../examples/recipes/agent/agent.ts', import.meta.url), join(project, 'agent.ts'))
  await cp(new URL('fixtures/agent/model.mjs', import.meta.url), join(project, 'model.ts'))
  await cp(new URL('fixtures/agent/main.mjs', import.meta.url), join(project, 'main.mjs'))
  await writeFile(join(project, 'photo.jpg'), PHOTO)
  return async () => await rm(project, { recursive: true, force: true })
}, INSTALL_MS)

describe.each(Object.keys(ANSWERS))('the agent with %s', (provider) => {
  const requests = Object.fromEntries(TOPICS.map((topic) => [topic, [] as { body: string; at: number }[]]))
  let ends: Record<string, unknown>

  function answer(body: string, response: ServerResponse): void {
    const topic = /topic:(\w+)/.exec(body)![1]!
    const count = requests[topic]!.push({ body, at: Date.now() })
    const send = (status: number, json: object, headers = {}) =>
      response.writeHead(status, { 'content-type': 'application/json', ...headers }).end(JSON.stringify(json))
    if (topic === 'refused') send(400, errorBody(400, 'the photo is blurred'))
    else if (topic in LIMITS && count === 1) send(429, errorBody(429, 'slow down'), LIMITS[topic]!())
    else if (topic === 'busy' && count <= 3) send(429, errorBody(429, 'slow down'))
    else if (topic === 'long' && count <= TOOL_TURNS) send(200, ANSWERS[provider]!([`${count}a`, `${count}b`]))
    // The run replays after the wait, and must rebuild the same request.
    else if (topic === 'long' && count === TOOL_TURNS + 1) send(429, errorBody(429, 'slow down'))
    else send(200, ANSWERS[provider]!([]))
  }

  beforeAll(async () => {
    await using server = createServer((request, response) => void text(request).then((body) => answer(body, response)))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address() as AddressInfo
    ends = JSON.parse(await execute(process.execPath, ['main.mjs', provider, `${port}`, KEY, ...TOPICS], project))
  }, INSTALL_MS)

  test('sends a photo whole, in one request', () => {
    expect(ends['photo']).toEqual(SENT)
    expect(requests['photo']!.map(({ body }) => body.includes(PHOTO.toString('base64')))).toEqual([true])
  })

  test('rebuilds a conversation of megabytes, and repeats no request or tool', () => {
    expect(ends).toMatchObject({ long: SENT, tools: 2 * TOOL_TURNS })
    const [limited, replayed, ...further] = requests['long']!.slice(TOOL_TURNS).map(({ body }) => body)
    expect([replayed === limited, further.length]).toEqual([true, 0])
    expect(new Set(replayed!.match(/parcel \d[ab]/g)).size).toBe(2 * TOOL_TURNS)
  })

  test.each(Object.keys(LIMITS))('waits for the %s of a rate limit', (topic) => {
    expect(ends[topic]).toEqual(SENT)
    const [first, second] = requests[topic]!
    expect(second!.at - first!.at).toBeGreaterThanOrEqual(LIMIT_MS)
  })

  test('outlasts a rate limit that names no time', () => {
    expect(ends['busy']).toEqual(SENT)
  })

  test("fails at once with the provider's refusal", () => {
    expect(ends['refused']).toEqual({ result: expect.stringContaining('the photo is blurred') })
    expect(requests['refused']!.length).toBe(1)
  })

  test('stores neither its key nor a request', () => {
    const stored = Buffer.concat(globSync(join(project, `${provider}.db*`)).map((path) => readFileSync(path)))
    const parts = [DRAFT, KEY, PHOTO.toString('base64', 0, 30)]
    expect(parts.filter((part) => stored.includes(part))).toEqual([DRAFT])
  })
})
