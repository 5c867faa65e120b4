import { expect, test } from 'vitest'
import { groupMembers, openNursery } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { modules, startHosts, swift, useOwner } from './support/hosts.ts'

expectNothingLeft()
useOwner()

test.each(['SIGKILL', 'SIGTERM'] as const)(
  'replicas gather on one host when the other gets %s, and part when it is back',
  async (signal) => {
    const { beta } = await startHosts('alpha', 'beta')
    await openNursery(async (nursery) => {
      const areOn = async (hosts: string): Promise<unknown> =>
        await eventually(
          `the replicas serve on ${hosts}`,
          () => {
            const now = nursery.report.children.map(({ hostingRoot }) => hostingRoot?.name ?? '')
            return now.toSorted().join() === hosts && groupMembers('shop').length === 4
          },
          30_000,
        )
      for (const name of ['a', 'b', 'c', 'd'])
        await nursery.startActor(name, { modules, on: { where: {} }, groups: ['shop'], spread: 'hosts' })
      await areOn('alpha,alpha,beta,beta')
      beta.kill(signal)
      await beta.waitForExit()
      await areOn('alpha,alpha,alpha,alpha')
      const before = groupMembers('shop').map(({ id }) => id)
      await startHosts('beta')
      await areOn('alpha,alpha,beta,beta')
      expect(groupMembers('shop').filter(({ id }) => before.includes(id))).toHaveLength(2)
      nursery.cancel()
    }, swift)
  },
  deadline(90_000),
)
