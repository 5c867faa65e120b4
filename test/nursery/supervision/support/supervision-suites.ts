import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import {
  ActorDied,
  type Nursery,
  type NurseryOptions,
  type Portal,
  type RestartPolicy,
  type Strategy,
  TooManyRestarts,
  waitForActor,
} from '../../../../index.ts'
import { eventually } from '../../../support/eventually.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { within } from '../../../support/within.ts'
import { endBy, identity, signOut, supervised } from '../../fixtures/supervised.ts'
import { openPatientNursery } from '../../support/patient-nursery.ts'
import type { Suites } from '../../support/start-methods.ts'

const modules = [supervised]
const swift = { backoff: { firstMs: 1 } } satisfies NurseryOptions

async function restarted(nursery: Nursery, name: string, times = 1): Promise<void> {
  await eventually(
    `${name} has been restarted`,
    () => (nursery.report.children.find((child) => child.name === name)?.restartCount ?? 0) >= times,
  )
}

function limitsAndOrder(): void {
  test('more restarts than allowed fail the nursery, and nothing is left', async () => {
    const error = await failureOf(
      openPatientNursery(
        async (nursery) => {
          await nursery.startActor('bystander', { modules })
          const portal = await nursery.startActor('phoenix', { modules })
          for (let times = 1; ; times++) {
            await portal.run(endBy, 'exit 3').catch(() => {})
            if (times > 1) break
            await restarted(nursery, 'phoenix')
          }
        },
        { ...swift, strategy: 'one-for-one', maxRestarts: 1, withinMs: 60_000 },
      ),
    )
    expect(error).toBeInstanceOf(TooManyRestarts)
  })

  test('actors stop in reverse start order', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'greenroom-order-'))
    const file = join(folder, 'log')
    try {
      await openPatientNursery(
        async (nursery) => {
          for (const name of ['a', 'b', 'c'])
            await (await nursery.startActor(name, { modules })).run(signOut, file, name === 'a' ? 0 : 50)
          nursery.cancel()
        },
        { strategy: 'one-for-one' },
      )
      expect(readFileSync(file, 'utf8')).toBe('c\nb\na\n')
    } finally {
      rmSync(folder, { recursive: true, force: true })
    }
  })
}

function restarts(): void {
  test.each<[RestartPolicy, Parameters<typeof endBy>[0] | 'cancel']>([
    ['permanent', 'exit 0'],
    ['permanent', 'cancel'],
    ['permanent', 'uncaught'],
    ['transient', 'exit 3'],
  ])('a %s actor that ends by %s is restarted behind the same portal', async (restart, how) => {
    await openPatientNursery(
      async (nursery) => {
        const portal = await nursery.startActor('phoenix', { modules, restart, statespace: { seats: 3 } })
        const before = await portal.run(identity)
        if (how === 'cancel') await portal.cancelActor()
        else await portal.run(endBy, how).catch(() => {})
        await restarted(nursery, 'phoenix')
        const after = await within('a call', portal.run(identity), 20_000)
        expect(after).toMatchObject({ name: 'phoenix', id: portal.id, statespace: { seats: 3 } })
        expect(after.id).not.toBe(before.id)
        expect((await waitForActor('phoenix')).id).toBe(after.id)
        nursery.cancel()
      },
      { ...swift, strategy: 'one-for-one' },
    )
  })

  test.each<[RestartPolicy, Parameters<typeof endBy>[0]]>([
    ['transient', 'exit 0'],
    ['temporary', 'exit 3'],
  ])('a %s actor that ends by %s is not restarted, and its portal rejects calls', async (restart, how) => {
    await openPatientNursery(
      async (nursery) => {
        const portal = await nursery.startActor('mayfly', { modules, restart })
        await portal.run(endBy, how).catch(() => {})
        expect(await failureOf(portal.run(identity))).toBeInstanceOf(ActorDied)
        expect(((await failureOf(portal.run(identity))) as Error).message).toMatch(
          /^mayfly \(\w+\) died: (?!.* died: ).*, and it is not restarted$/,
        )
        expect(nursery.report.children).toMatchObject([{ name: 'mayfly', restartCount: 0 }])
      },
      { ...swift, strategy: 'one-for-one' },
    )
  })

  test.each<[Strategy, readonly boolean[]]>([
    ['one-for-one', [false, true, false]],
    ['rest-for-one', [false, true, true]],
    ['one-for-all', [true, true, true]],
  ])('%s: the second of three ends, and these are new: %j', async (strategy, expected) => {
    await openPatientNursery(
      async (nursery) => {
        const portals: Portal<never>[] = []
        for (const name of ['a', 'b', 'c']) portals.push(await nursery.startActor(name, { modules }))
        const before = portals.map(({ id }) => id)
        await portals[1]!.run(endBy, 'exit 3').catch(() => {})
        await eventually('the second one is back', () => portals[1]!.id !== before[1])
        await eventually('all are up', () => nursery.report.children.every(({ outcome }) => outcome === 'running'))
        const after = []
        for (const portal of portals) after.push((await within('a call', portal.run(identity), 20_000)).id)
        expect(after.map((id, i) => id !== before[i])).toEqual(expected)
        nursery.cancel()
      },
      { ...swift, strategy },
    )
  })
}

export const supervisionSuites: Suites = { sample: [limitsAndOrder], rest: [restarts] }
