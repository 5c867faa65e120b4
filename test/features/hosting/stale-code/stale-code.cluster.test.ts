import { expect, test } from 'vitest'
import { findActors, openNursery, openPool, run } from '../../../../index.ts'
import { greenroom } from '../../../cli/support/greenroom.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../../support/runtime-dir.ts'
import { OWNER, startHost } from './support/hosts.ts'
import { captureLog, checkOut, importShop, shopFiles, write } from './support/projects.ts'

useRuntimeDir()
expectNothingLeft()

test('an old result comes after a warning, and a broken copy is reported and passed over', async () => {
  const [files, log] = [shopFiles(), captureLog()]
  const { shop, price } = await importShop(checkOut(files))
  const there = checkOut({ ...files, 'prices/index.js': 'export const base = 8' })
  await run(async () => {
    await using _alpha = await startHost('alpha', there)
    await using _beta = await startHost('beta', checkOut(files))
    const priceOn = async (...on: string[]): Promise<number> =>
      await openNursery(async (nursery) => await (await nursery.runInActor({ name: 'till', on }, price)).result())
    expect(await priceOn('alpha')).toBe(10)
    expect(log).toEqual([expect.stringMatching(/host alpha .*differs .* in prices\/index.js\./)])

    await openPool({ modules: [shop], on: ['alpha', 'beta'], size: 2 }, async (pool) => {
      const hosts = (): string => String(pool.workers.map(({ hostingRoot }) => hostingRoot!.name))
      const { id } = pool.workers.find(({ hostingRoot }) => hostingRoot!.name === 'alpha')!
      write(there, { 'shop.js': `${files['shop.js']}import 'left-pad'` })
      await eventually(
        'the worker can be drained',
        async () => (await greenroom('drain', '--mesh', OWNER.mesh, id)).code === 0,
      )
      await eventually('the worker is replaced', () => hosts() === 'beta,beta', 15_000)
      expect(log.filter((line) => /failed to start on alpha.*left-pad/.test(line))).toHaveLength(1)
      // The registry lists ended actors for a moment. Without them, alpha has at most the pool's next try and beta
      // has two workers, so alpha is tried first.
      const isEnded = (actor: { id: string; name: string }): boolean => actor.id === id || actor.name === 'till'
      await eventually("alpha's ended actors are no longer listed", () => !findActors().some(isEnded))
      expect(await priceOn('alpha', 'beta')).toBe(20)
      expect(log.join('\n')).toMatch(/'till' did not start on alpha .*next host.*left-pad/)
    })
  }, OWNER)
})
