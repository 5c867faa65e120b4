import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { spawnWithPipes } from '../../../deploy/process/output-pipes.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'

expectNothingLeft()
afterEach(() => vi.unstubAllEnvs())

const start = (script: string) => spawnWithPipes('sh', ['-c', script], { stdio: ['ignore', 'pipe', 'pipe'] })

describe.skipIf(process.platform !== 'linux')("a deployed program's pipes, which need Linux", () => {
  test('pass a trickle and then a flood in order, also to a reader that is late', async () => {
    const { child, ended } = start(
      'for n in 1 2 3; do echo $n > /dev/stdout; sleep 0.01; done; seq 4 200000; echo end >&2',
    )
    await delay(100)
    const [output, errors] = await Promise.all([text(child.stdout!), text(child.stderr!), ended])
    expect(output).toBe(Array.from({ length: 200_000 }, (_, index) => `${index + 1}\n`).join(''))
    expect(errors).toBe('end\n')
  })

  test('are not needed to start it, as on a full disk', async () => {
    vi.stubEnv('TMPDIR', '/dev/null/absent')
    const { child, ended } = start('echo up')
    expect((await Promise.all([text(child.stdout!), text(child.stderr!), ended]))[0]).toBe('up\n')
  })
})
