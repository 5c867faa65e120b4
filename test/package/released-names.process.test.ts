import { join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { checkout, execute, INSTALL_MS } from '../support/installed.ts'
import { ALL_RELEASES, releasedBuild, releasesSince } from '../support/released.ts'

/** One name of each sort, so that a list which has come out empty cannot pass. */
const IN_EVERY_RELEASE = [
  'entry ./testing',
  'export RunOptions of index.ts',
  'value openNursery',
  'option modules',
  'built-in vitals',
  'command greenroom up --allow-spawn',
]

async function namesIn(sources: string): Promise<Set<string>> {
  const program = join(import.meta.dirname, 'fixtures/public-names.ts')
  const output = await execute(process.execPath, [program, sources], sources)
  return new Set(output.split('\n'))
}

let current: Set<string>
beforeAll(async () => {
  current = await namesIn(checkout)
})

test.each(ALL_RELEASES)(
  'the exports, root options, built-ins, commands and flags of %s still exist',
  { timeout: INSTALL_MS },
  async (release) => {
    const released = await namesIn(await releasedBuild(release))
    expect([...released]).toEqual(expect.arrayContaining(IN_EVERY_RELEASE))
    expect(released.has('built-in codeOffer needs code')).toBe(releasesSince('0.3.0').includes(release))
    // Its answer names keys, so it needs `see` since 0.4.0. docs/archive/upgrading.md tells users.
    const narrowed = release === '0.3.0' ? ['built-in entityWaits needs membership'] : []
    expect([...released.difference(current)]).toEqual(narrowed)
  },
)
