import { expect, test } from 'vitest'
import { eventRow } from '../../../cli/dashboard/timeline-rows.ts'
import { MeshModel } from '../../../cli/kit/model/mesh-model.ts'
import { eventText } from '../../../cli/watch/event-list.ts'
import type { ActorInfo } from '../../../index.ts'
import type { MemberSnapshot, MeshEvent } from '../../../observe.ts'

function root(name: string, id: string, host?: string): ActorInfo {
  const groups = host === undefined ? [] : [`greenroom:instance-on:${host}`]
  return { name, id, root: id, parent: undefined, groups, addresses: [], modules: [], tags: [], version: undefined }
}

const [alpha, beta] = [root('alpha', 'A'), root('beta', 'B')]
const [first, second] = [root('chat', '1', 'A'), root('chat', '2', 'B')]
// Such an event has no groups, and no name for an actor whose record is gone.
const suspected: MeshEvent = {
  at: 1,
  type: 'suspected',
  peer: { name: 'chat', id: '1' },
  by: { name: '', id: '2' },
  seenBy: alpha,
}

function down(actor: ActorInfo): MeshEvent {
  return { at: 2, type: 'down', actor, why: 'left', by: undefined, seenBy: alpha }
}

function modelOf(...roots: ActorInfo[]): MeshModel {
  const model = new MeshModel()
  const members = roots.map((one) => ({ ...one, parent: null }) as unknown as MemberSnapshot)
  model.takeMembers(members, null, 0)
  return model
}

function rowText(model: MeshModel, event: MeshEvent): string {
  const { parts } = eventRow(event, undefined, model.instances)
  return parts.map((part) => (typeof part === 'string' ? part : part.name)).join('')
}

test('events name an instance with its host, also after both have ended', () => {
  const model = modelOf(alpha, beta, first, second)
  model.takeMembers([], null, 2)
  expect(eventText(model, suspected)).toMatch(/^chat on alpha \(1\) .* chat on beta \(2\)$/)
  expect(model.gone.map(({ name }) => name)).toEqual(['chat on beta', 'chat on alpha', 'beta', 'alpha'])
})

test("the dashboard's row gains the hosts that later events name, and keeps its id", () => {
  const model = modelOf(alpha, beta)
  const { id } = eventRow(suspected, undefined, model.instances)
  expect(model.instances.lacksRootOf(suspected)).toBe(true)
  model.takeEvent(down(first))
  model.takeEvent(down(second))
  expect(model.instances.lacksRootOf(suspected)).toBe(false)
  expect(rowText(model, suspected)).toMatch(/^chat on alpha .* on beta$/)
  expect(eventRow(suspected, undefined, model.instances).id).toBe(id)
})

test('the instances of two hosts are no repetition of each other', () => {
  const model = modelOf(alpha, beta)
  for (const instance of [first, second, root('chat', '3', 'B')]) model.takeEvent(down(instance))
  expect(model.events.map((event) => model.repeat(event)?.times)).toEqual([undefined, 2])
})

test('an event names a root that its source has forgotten', () => {
  const model = modelOf(alpha, beta)
  model.takeEvent(down(beta))
  const lost: MeshEvent = { at: 3, type: 'seedLost', peer: { name: '', id: 'B' }, outcome: 'failed', seenBy: alpha }
  for (const text of [rowText(model, lost), eventText(model, lost)]) expect(text).toMatch(/^beta\b/)
})
