import { join } from 'node:path'
import { expect, test } from 'vitest'
import { deadline } from '../../support/headroom.ts'
import { checkout, execute } from '../../support/installed.ts'
import { lastReleaseBuild } from '../../support/last-release.ts'

test('this build and the last release decode each other’s values', { timeout: deadline(300_000) }, async () => {
  const program = join(import.meta.dirname, '../fixtures/exchange-values.ts')
  expect(await execute(process.execPath, [program, await lastReleaseBuild()], checkout)).toContain('all equal')
})
