import { test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { expectFailover } from './support/failover.ts'

useRuntimeDir()
expectNothingLeft()

test('followers of events and logs leave a frozen gate, and miss nothing', async () => await expectFailover('SIGSTOP'))
