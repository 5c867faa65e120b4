import { expect, test } from 'vitest'
import { greenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { chaos } from './support.ts'

useRuntimeDir()
expectNothingLeft()

test.each(['--seed x', '--kinds flood', '--max-fault 1h'])('%s is a usage error', async (flags) => {
  expect(await greenroom(...chaos(flags))).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(flags.split(' ')[0]!),
  })
})
