import { expect, test } from 'vitest'
import { currentActor } from '../../index.ts'
import { openTestMesh } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { jam, jamLater, pay, payLater, tills } from './fixtures/tills.ts'

expectNothingLeft()

test("a scrape counts a kind's calls and timers, and a hot key stays one label", async () => {
  await using mesh = await openTestMesh({ logLevel: 'error' })
  const shop = await mesh.startActor('shop', { modules: [tills], store: 'memory:', metrics: ':0' })
  await shop.act(async () => {
    const awkward = tills.get('Zoë/"} 1\nforged{a="\\')
    await Promise.all(Array.from({ length: 50 }, async () => await awkward.run(pay, 1)))
    await expect(awkward.run(jam, 'no paper')).rejects.toThrow('no paper')
    await tills.get('ada').run(payLater)
    await tills.get('bob').run(jamLater, 'print', 'no paper')
  })
  const url = (await shop.act(() => currentActor().metricsUrl))!
  let text = ''
  await eventually('both timers have run', async () => {
    text = (await (await fetch(url)).text()).replaceAll(/actor="shop",actor_id="\w+",/g, '')
    return ['fired_total', 'failing'].every((name) => text.includes(`entity_timers_${name}{kind="till"} 1\n`))
  })
  expect(text.split('\n')).toEqual(
    expect.arrayContaining([
      'greenroom_entity_calls_total{kind="till",outcome="succeeded"} 52',
      'greenroom_entity_calls_total{kind="till",outcome="failed"} 1',
      'greenroom_entity_repeats_total{kind="till"} 0',
    ]),
  )
  expect(text).toContain(String.raw`greenroom_entity_hot_key_rate{kind="till",key="Zoë/\"} 1\nforged{a=\"\\"} `)
  expect(text).not.toMatch(/^forged/m)
})
