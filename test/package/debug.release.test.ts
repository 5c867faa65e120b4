import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { build } from 'rolldown'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Session } from '../features/debug/support/session.ts'
import { fixtureSource } from '../support/fixture-source.ts'
import { INSTALL_MS, newProject } from '../support/installed.ts'

const SOURCE = fixtureSource(new URL('fixtures/debugged-shop.ts', import.meta.url))

let project: string
beforeAll(async () => {
  project = await newProject()
  await writeFile(join(project, 'shop.ts'), SOURCE)
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))

test.each([true, 'inline'] as const)(
  'the installed debugger shows the source of compiled code (source map: %s)',
  async (sourcemap) => {
    const file = join(project, 'out', 'shop.js')
    await build({
      input: join(project, 'shop.ts'),
      external: ['greenroom'],
      treeshake: false,
      output: { file, sourcemap, minify: false },
    })
    using session = new Session(project, [process.execPath, file])
    const failed = await session.see(/miner>$/)
    expect(failed).toMatch(
      /> +8 +throw new RangeError\(order.item as string\)[^]*order = \{ item: 'gold' \}\n → price +\S*shop.ts:8/,
    )
    expect(await session.type('answer 50')).toMatch(/> 16 +debugger[^]*cost = 50/)
    await session.type('c', /cost 50/)
    await session.expectExit(0)
  },
  INSTALL_MS,
)
