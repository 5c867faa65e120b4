import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { readLines } from '../../../cli/kit/input/read-input.ts'
import { run, topic, waitForActor } from '../../../index.ts'
import { take } from '../../patterns/topic/fixtures/news.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { greenroom, startInProcess } from '../support/greenroom.ts'

useRuntimeDir()
expectNothingLeft()

const inMesh = <T>(body: () => Promise<T>) => run(body, { mesh: 'news' })
const start = (verb: string, ...args: string[]) => startInProcess(verb, '-m', 'news', 'lines', ...args)

test('publish --json sends values, and stops at a bad line after sending those before it', async () => {
  await inMesh(async () => {
    await using messages = await topic('lines').subscribe()
    expect((await greenroom('publish', '-m', 'news', 'lines', '--json', '1', '"two"')).code).toBe(0)
    const writer = start('publish', '--json')
    writer.type('{"a": 3}\n\n{oops\n5')
    expect((await writer.waitForExit()).code).toBe(2)
    expect([...writer.stdout, ...writer.stderr].join()).toContain('line 3 is not valid JSON')
    await topic('lines').publish('end')
    expect(await take(messages, 4)).toEqual([1, 'two', { a: 3 }, 'end'])
  })
})

test('Ctrl-C ends a publish that waits for input, and subscribe fails when its root leaves', async () => {
  const reader = await inMesh(async () => {
    const [subscriber, writer] = [start('subscribe'), start('publish')]
    await subscriber.waitForLine('subscribed')
    writer.type('hello')
    await subscriber.waitForLine('hello')
    writer.interrupt()
    expect([(await writer.waitForExit()).code, writer.stderr]).toEqual([130, []])
    return subscriber
  })
  expect((await reader.waitForExit()).code).toBe(3)
  expect(reader.stderr.join()).toContain('subscribe again')
})

test('subscribe counts lost messages on standard error, and then fails', async () => {
  await inMesh(async () => {
    const reader = start('subscribe', '-n', '3')
    await reader.waitForLine('subscribed')
    const twoUndecodable = Buffer.of(0xdc, 0, 2, 1, 2, 3)
    await (await waitForActor('root')).call('greenroom#publish', [['lines', twoUndecodable]])
    await topic('lines').publish('after')
    expect((await reader.waitForExit()).code).toBe(1)
    expect([reader.stdout, reader.stderr[1]]).toEqual([['after'], '2 messages were lost'])
  })
})

test('lines are read from UTF-8 and UTF-16 in chunks of any size', async () => {
  const text = '\ufeffé\r\n\n上☕\nend'
  for (const bytes of [Buffer.from(text), Buffer.from(text, 'utf16le'), Buffer.from(text, 'utf16le').swap16()])
    for (let at = 1; at < bytes.length; at++) {
      const lines = readLines(Readable.from([bytes.subarray(0, at), bytes.subarray(at)]), 10)
      expect(await Array.fromAsync(lines)).toEqual(['é', '', '上☕', 'end'])
    }
})

test.each([
  ['ok\ncafé\n', 'line 2 is not valid UTF-8'],
  ['ok\nn\0o\0\n', 'line 2 has zero bytes, like UTF-16 without a byte order mark: save it'],
  ['ok\nmuch too long', 'line 2 is longer than 10'],
])('a bad line is named after the good ones are read: %j', async (text, message) => {
  const lines = readLines(Readable.from([Buffer.from(text, 'latin1')]), 10)
  expect(await take(lines, 1)).toEqual(['ok'])
  await expect(lines.next()).rejects.toThrow(message)
})
