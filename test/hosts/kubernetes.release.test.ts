// Long: it waits for real leases.
// Plays docs/guides/kubernetes.md. A client outside the mesh counts the failed requests, and the pods' output the singletons.
import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { newSecret } from '../support/mount.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { Deployment, type Pod } from './support/deployment.ts'
import { whyNoNetwork } from './support/network.ts'

const reason = whyNoNetwork()

async function startThree(shop: Deployment): Promise<void> {
  for (let count = 0; count < 3; count++) await shop.start()
  // DNS has cached that the name has no address, so each pod starts alone.
  for (const { program } of shop.pods) await program.waitForLine(/WARN.*'clean-up' waits.*shop-peers/, 30_000)
  expect(shop.work).toEqual([])
  shop.publish()
  for (const pod of shop.pods) await shop.untilWhole(pod)
  await shop.untilWork()
}

/** A surge: the old pod stops when the new one is ready. DNS does not list the new one yet. */
async function replace(shop: Deployment, old: Pod): Promise<void> {
  await shop.untilWhole(await shop.start())
  await shop.stop(old)
}

async function stopWithoutFault(shop: Deployment): Promise<void> {
  while (shop.pods.length > 0) await shop.stop(shop.pods[0]!)
  expect(shop.requests.filter((line) => line.split(' ')[2] !== '200')).toEqual([])
  // A pod that worked beside its successor would have printed a lower token after a higher one.
  const tokens = shop.work.map(({ token }) => token)
  expect(tokens).toEqual(tokens.toSorted())
  expect(new Set(shop.work.map(({ pod, token }) => pod + token)).size).toBe(new Set(tokens).size)
}

describe.skipIf(reason !== undefined)(
  `the service of the guide${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: deadline(300_000) },
  () => {
    const runtime = useRuntimeDir()
    expectNothingLeft(10_000)

    test.each([4, 6] as const)(
      'on IPv%i is rolled twice with a surge and a new secret, and fails no request',
      async (family) => {
        using shop = new Deployment(runtime.path, newSecret(), 9, family)
        await startThree(shop)
        for (let round = 0; round < 2; round++) {
          shop.secret = newSecret()
          const [first, ...others] = shop.pods as [Pod, ...Pod[]]
          // A new pod has the new secret at once, and a running one up to a minute later.
          const early = await shop.start()
          await shop.untilUnready(early, 'refuse its secret')
          await shop.untilWork([first, ...others])
          others[0]!.mount.update(shop.secret)
          shop.publish()
          await shop.untilWhole(early)
          await shop.stop(first)
          for (const old of others) {
            await replace(shop, old)
            shop.publish()
          }
          await shop.untilWork()
        }
        await stopWithoutFault(shop)
      },
    )

    test('scales up and down, and moves its singleton from a pod that is cut off', async () => {
      using shop = new Deployment(runtime.path, newSecret(), 6)
      await startThree(shop)
      const holder = await shop.untilWork()
      const others = shop.pods.filter((pod) => pod !== holder)
      // A call across the cut may fail.
      await shop.route([])
      shop.network.split(
        [holder.host],
        others.map(({ host }) => host),
      )
      await shop.untilWork(others)
      shop.network.heal()
      await shop.route(shop.pods)
      for (const pod of shop.pods) await shop.untilWhole(pod)
      for (let count = 0; count < 3; count++) await shop.untilWhole(await shop.start())
      shop.publish()
      for (const pod of shop.pods.slice(0, 5)) await shop.stop(pod)
      await shop.untilWhole(shop.pods[0]!)
      await stopWithoutFault(shop)
    })
  },
)
