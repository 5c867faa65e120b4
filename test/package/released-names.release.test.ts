import { join } from 'node:path'
import { expect, test } from 'vitest'
import { checkout, execute, INSTALL_MS } from '../support/installed.ts'
import { releasedBuild, releasesSince } from '../support/released.ts'

async function namesIn(sources: string): Promise<Set<string>> {
  const output = await execute(
    process.execPath,
    [join(import.meta.dirname, 'fixtures/public-names.ts'), sources],
    sources,
  )
  return new Set(output.split('\n'))
}

test.each(releasesSince('0.3.0'))(
  'the exports, root options, built-ins, commands and flags of %s still exist',
  { timeout: INSTALL_MS },
  async (release) => {
    const released = await namesIn(await releasedBuild(release))
    expect([...released]).toEqual(
      expect.arrayContaining([
        'export RunOptions of index.ts',
        'value entity',
        'option store',
        'built-in codeOffer needs code',
        'command greenroom entities export --store',
      ]),
    )
    // Its answer names keys, so under grants it needs `see` since 0.4.0.
    if (released.delete('built-in entityWaits needs membership')) released.add('built-in entityWaits needs see')
    expect([...released.difference(await namesIn(checkout))]).toEqual([])
  },
)
