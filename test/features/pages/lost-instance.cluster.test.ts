import { expect, test } from 'vitest'
import { endSessions, groupMembers, joinMesh } from '../../../index.ts'
import * as web from '../../../web/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { patiently } from './support.ts'

useRuntimeDir()
expectNothingLeft()

const untilInstances = (count: number) =>
  expect.poll(() => groupMembers('greenroom:pages'), patiently).toHaveLength(count)

// Security: Go on at an instance that was lost during the logout
test('the sessions that ended while an instance was declared dead end there when it returns', async () => {
  await using _mesh = await joinMesh({ mesh: 'chat', logLevel: 'silent' })
  const instance = await startProgram(new URL('fixtures/instance.ts', import.meta.url))
  const [, port] = (await instance.waitForLine('port')).split(' ')
  await untilInstances(1)
  const disconnected = new Set<string>()
  using pages = new DisposableStack()
  for (const user of ['ada', 'bob']) {
    const page = pages.use(await web.joinMesh({ url: `ws://127.0.0.1:${port}/mesh?user=${user}` }))
    page.onStatus(() => disconnected.add(user))
  }

  instance.kill('SIGSTOP')
  await untilInstances(0)
  expect(await endSessions('ada')).toBe(0)
  instance.kill('SIGCONT')
  await expect.poll(() => [...disconnected], patiently).toEqual(['ada'])

  instance.kill('SIGTERM')
  await instance.waitForExit()
})
