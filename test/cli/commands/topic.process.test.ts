import { expect, test } from 'vitest'
import { joinMesh } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { startGreenroom } from '../support/greenroom.ts'

useRuntimeDir()
expectNothingLeft()

test('lines piped into publish come out of subscribe unchanged, as they arrive', async () => {
  await using _root = await joinMesh({ mesh: 'news' })
  const lines = ['007', '', ' {"a": 1} ', 'naïve\t☕', ...Array.from({ length: 5_000 }, (_, i) => `line ${i}`)]
  const [reader, writer] = [
    await startGreenroom('subscribe', '-m', 'news', 'lines', '-n', `${lines.length}`),
    await startGreenroom('publish', '-m', 'news', 'lines'),
  ]
  await reader.waitForLine('subscribed to lines')
  writer.type(lines[0]!)
  await reader.waitForLine('007')
  writer.type(lines.slice(1).join('\r\n'))
  writer.endInput()
  expect([(await writer.waitForExit()).code, (await reader.waitForExit()).code]).toEqual([0, 0])
  expect(reader.stdout).toEqual(lines)
})
