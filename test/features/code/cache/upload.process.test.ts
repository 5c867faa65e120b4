import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { useRuntimeDir } from '../../../support/runtime-dir.ts'
import { contentsOf, startHost } from './support/host-process.ts'
import { pausedAfter, versionOf } from './support/store-host.ts'

const MB = 2 ** 20

const runtime = useRuntimeDir()
expectNothingLeft()

// Security: Leave half a version
test('a kill in mid-upload leaves no version, and the next start removes the rest', async () => {
  const folder = join(runtime.path, 'code')
  const version = versionOf({ first: randomBytes(MB), second: randomBytes(3 * MB) })
  {
    await using host = await startHost(folder)
    const failure = failureOf(host.send(pausedAfter(3 * MB, version)), 30_000)
    await eventually('it is half stored', () => contentsOf(folder).length === 2)
    host.child.kill('SIGKILL')
    expect(await failure).toMatchObject({ code: 'ACTOR_DIED' })
  }
  await using host = await startHost(folder)
  expect(contentsOf(folder)).toEqual([])
  expect(await host.send(version)).toMatchObject({ files: 2 })
})
