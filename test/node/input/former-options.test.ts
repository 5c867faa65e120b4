import { expect, test } from 'vitest'
import { banMember, revokeGrant } from '../../../admin.ts'
import { broadcast, entity, openNursery, openPool, service, startPool } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { openService } from '../../features/pages/support.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { film, hi } from '../../testing/fixtures/film.ts'

expectNothingLeft()

// oxlint-disable-next-line greenroom/scaled-timeouts -- it is the option that is refused
const timeout = { timeout: 5 } as never
const why = { why: 'stolen' } as never
const shutdownMs = { shutdownMs: 5_000 }
const boxes = entity(import.meta, 'box', {}, { initial: () => 0 })

async function expectRefusals(name: string, takers: Record<string, () => unknown>): Promise<void> {
  const message = expect.stringContaining(`'${name}' is not an option of`) as string
  for (const [taker, take] of Object.entries(takers)) {
    const refusal = await failureOf(Promise.try(take))
    expect({ [taker]: refusal }).toMatchObject({ [taker]: { code: 'INVALID_ARGUMENT', message } })
  }
}

test("calls refuse the option 'timeout', so that none runs without its limit", async () => {
  await using mesh = await openTestMesh({ mesh: 'studio', modules: [film, boxes], groups: ['cast'] })
  const { portal } = await mesh.startActor('frank', { modules: [film] })
  await mesh.act(() =>
    openPool({ modules: [film], size: 1 }, (pool) =>
      expectRefusals('timeout', {
        portal: () => portal.with(timeout),
        service: () => service('cast', timeout),
        'service.with': () => service('cast').with(timeout),
        'pool.with': () => pool.with(timeout),
        'pool.map': () => Array.fromAsync(pool.map(hi, [1], timeout)),
        'pool.mapSettled': () => Array.fromAsync(pool.mapSettled(hi, [1], timeout)),
        broadcast: () => broadcast({ group: 'cast', ...(timeout as object) }, hi),
        entity: () => boxes.get('a').with(timeout),
      }),
    ),
  )
  await using pages = await openService(mesh)
  using page = await pages.join('ada')
  await expectRefusals('timeout', {
    "a page's portal": () => page.portal('frank').with(timeout),
    "a page's entities": () => page.entities('box').with(timeout),
    "a page's entity": () => page.entity('box', 'a').with(timeout),
  })
})

test("actors and pools refuse the option 'shutdownMs'", async () => {
  await using mesh = await openTestMesh()
  await mesh.act(() =>
    openNursery((nursery) =>
      expectRefusals('shutdownMs', {
        startActor: () => nursery.startActor('frank', shutdownMs as never),
        runInActor: () => nursery.runInActor({ name: 'frank', ...shutdownMs }, hi),
        openPool: () => openPool({ modules: [film], ...shutdownMs }, () => {}),
        startPool: () => startPool({ modules: [film], ...shutdownMs }),
      }),
    ),
  )
})

test("bans and revocations refuse the option 'why'", async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  await mesh.act(() =>
    expectRefusals('why', { ban: () => banMember('thief', why), grant: () => revokeGrant('a', why) }),
  )
})
