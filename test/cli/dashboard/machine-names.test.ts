import { expect, test } from 'vitest'
import { MachineNames } from '../../../cli/dashboard/machine-names.ts'
import type { ActorView } from '../../../cli/kit/model/mesh-model.ts'

test.each([
  ['a host without a name', 'root', ['greenroom:hosts'], ['alpha'], ['alpha']],
  ['a program without a name', 'root', [], ['alpha'], ['root']],
  ['one name on two machines', 'worker', [], ['alpha', 'beta'], ['worker@alpha', 'worker@beta']],
  ['one name on one machine', 'worker', [], ['alpha', 'alpha'], ['worker', 'worker']],
  ['instances', 'chat', ['greenroom:instance-on:x'], ['alpha', 'beta'], ['chat', 'chat']],
])('the page names a root by its machine only where that tells more: %s', (_, name, groups, machines, shown) => {
  const roots = machines.map((host, i) => ({ member: { id: String(i), name, groups, parent: null }, vitals: { host } }))
  const names = new MachineNames()
  names.take(roots as unknown as ActorView[])
  expect(roots.map(({ member }) => names.named(member).name)).toEqual(shown)
})
