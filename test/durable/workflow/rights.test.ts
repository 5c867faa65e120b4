import { expect, test } from 'vitest'
import { MeshView } from '../../../cli/kit/mesh/mesh-view.ts'
import { Sources } from '../../../cli/durable/runs/sources.ts'
import { withValues } from '../../../cli/durable/runs/tree-values.ts'
import { invite, observeMesh, waitForActor } from '../../../index.ts'
import { issueGrant } from '../../../admin.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { refusalOf } from '../../features/grants/support/members.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { declare, until } from './support.ts'

expectNothingLeft()

// Security: Read a run's errors, or kill it, with the rights of its callers
test('showing a run needs see, its errors logs, and a kill end', async () => {
  const order = declare('order', async (flow) => {
    await flow.step('charge', () => Promise.reject(new Error('card 4111')), { attempts: 1 }).catch(() => {})
    await flow.receive('approval')
  })
  await using mesh = await openTestMesh({ mesh: 'shop', logLevel: 'silent' })
  const replica = await mesh.startActor('replica', { modules: [order], grants: 'required' })
  const visitor = await mesh.startActor('visitor')
  const grant = (...can: string[]) =>
    replica.act(async () => await issueGrant({ to: (await waitForActor('visitor')).id, can }))
  const ask = (name: string, ...args: unknown[]) =>
    visitor.act(async () => await (await waitForActor('replica')).call(`greenroom#${name}`, ...args))
  const run = order.get('17')

  expect(await refusalOf(visitor.act(() => run.start()))).toMatchObject({ right: 'call order#start' })
  await grant('call order#*')
  await visitor.act(() => run.start())
  await visitor.act(() => until(run, 'waiting'))
  expect(await refusalOf(ask('runTree', 'order', '17', false))).toMatchObject({ right: 'see' })
  await grant('see')
  const tree = JSON.stringify(await ask('runTree', 'order', '17', false))
  expect([tree.includes('charge'), tree.includes('4111')]).toEqual([true, false])
  expect(await refusalOf(ask('runTree', 'order', '17', true))).toMatchObject({ right: 'logs' })
  await grant('logs')
  expect(JSON.stringify(await ask('runTree', 'order', '17', true))).toContain('card 4111')
  expect(await refusalOf(ask('runRepair', 'kill', 'order', '17'))).toMatchObject({ right: 'end' })
  await grant('end')
  expect(await ask('runRepair', 'kill', 'order', '17')).toBeNull()
  await visitor.act(() => until(run, 'cancelled'))
})

// Security: Read a run's values with the right to read its state, or a child's with the rights to its parent
test.each(['member', 'guest'])('a %s needs rights of their own for the values of each workflow', async (role) => {
  const pay = declare('pay', (_flow, card: string) => card)
  const order = declare('order', async (flow, _item: string) => {
    await flow.call('pay', pay, 'visa')
  })
  await using mesh = await openTestMesh({ mesh: 'shop', profile: 'lan', gateway: true, logLevel: 'silent' })
  const replica = await mesh.startActor('replica', {
    modules: [order, pay],
    grants: role === 'member' ? 'required' : 'open',
  })
  await replica.act(() => order.get('17').start('book'))
  await replica.act(() => order.get('17').result())
  const showWith = async (name: string, ...can: string[]) => {
    const visitor = await mesh.startActor(
      name,
      role === 'guest' ? { join: await mesh.act(() => invite('shop', { can })) } : {},
    )
    if (role === 'member') await replica.act(async () => await issueGrant({ to: (await waitForActor(name)).id, can }))
    return await visitor.act(async () => {
      await waitForActor('replica')
      const observer = await observeMesh()
      await using meshView = new MeshView(observer, await observer.snapshot({ limit: 0 }), await observer.members())
      const sources = new Sources(meshView, {})
      return JSON.stringify(await withValues(sources, await (await sources.of('order')).readTree('17', false)))
    })
  }

  expect(await refusalOf(showWith('reader', 'observe', 'call order#$read'))).toMatchObject({
    right: 'call order#$values',
  })
  expect(await refusalOf(showWith('caller', 'see', 'call order#*'))).toMatchObject({ right: 'logs' })
  const shown = await showWith('operator', 'observe', 'call order#*')
  expect(shown).toMatch(/'book'.*call pay#\$read/)
  expect(shown).not.toContain('visa')
})

test('a pause and its end each need end, and the right to call them', async () => {
  const order = declare('order', () => {})
  await using mesh = await openTestMesh({ mesh: 'shop', logLevel: 'silent' })
  const replica = await mesh.startActor('replica', { modules: [order], grants: 'required' })
  const visitor = await mesh.startActor('visitor')
  const grant = (...can: string[]) =>
    replica.act(async () => await issueGrant({ to: (await waitForActor('visitor')).id, can }))

  await grant('call order#$pause')
  expect(await refusalOf(visitor.act(() => order.pause()))).toMatchObject({ right: 'end' })
  await grant('end')
  await visitor.act(() => order.pause())
  expect(await refusalOf(visitor.act(() => order.resume()))).toMatchObject({ right: 'call order#$resume' })
})
