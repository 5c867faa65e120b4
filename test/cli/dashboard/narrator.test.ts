import { expect, test } from 'vitest'
import { Narrator, type Scene } from '../../../cli/dashboard/page/stage/narrator.ts'
import { hostsOf } from '../../../cli/kit/page/hosts.ts'
import type { ActorRow } from '../../../cli/kit/routes/messages.ts'

function row(name: string, fields: Partial<ActorRow> = {}): ActorRow {
  return { name, id: `id-${name}`, parent: null, health: 'up', reading: {}, ...fields } as ActorRow
}

/** The first actor is the arbiter. */
function scene(...actors: ActorRow[]): Scene {
  return { hosts: hostsOf(actors), arbiter: actors[0] }
}

function linesOf(narrator: Narrator, now: Scene): string[] {
  const line = narrator.next(now)
  return line === undefined ? [] : [`${line.tone}: ${line.text}`, ...linesOf(narrator, now)]
}

const [alpha, beta] = [row('alpha'), row('beta')]
const cart = row('cart', { parent: alpha.id })

test('tells a pulled plug in order, and the return as good news', () => {
  const narrator = new Narrator(scene(alpha, beta, cart))
  expect(linesOf(narrator, scene(alpha, beta, cart))).toEqual([])
  expect(linesOf(narrator, scene({ ...alpha, health: 'suspect' }, beta, cart))).toEqual(['warn: alpha does not answer'])
  const moved = row('cart', { id: 'second', parent: beta.id })
  expect(linesOf(narrator, scene(beta, moved))).toEqual([
    'bad: alpha is gone',
    'arbiter: beta is elected arbiter',
    'good: beta starts cart',
  ])
  const ended = { ...cart, health: 'silent', reading: undefined }
  expect(linesOf(narrator, scene(beta, moved, { ...alpha, health: 'silent' }, ended))).toEqual(['good: alpha is back'])
})

test('tells a root that has restarted since the last line only as back', () => {
  const narrator = new Narrator(scene(alpha, beta))
  expect(linesOf(narrator, scene(alpha, row('beta', { id: 'second' })))).toEqual(['good: beta is back'])
})

test('tells that a suspicion was wrong', () => {
  const narrator = new Narrator(scene(alpha, beta))
  linesOf(narrator, scene(alpha, { ...beta, health: 'suspect' }))
  expect(linesOf(narrator, scene(alpha, beta))).toEqual(['good: beta answers again'])
})

test('waits for the first poll of a root, which may name it', () => {
  const narrator = new Narrator(scene(alpha))
  expect(linesOf(narrator, scene(alpha, row('root', { id: beta.id, health: 'not polled' })))).toEqual([])
  expect(linesOf(narrator, scene(alpha, beta))).toEqual(['good: beta has joined'])
})

test('tells many changes of one kind in one line', () => {
  const narrator = new Narrator(scene(alpha))
  const roots = Array.from({ length: 30 }, (_, i) => row(`host-${i}`))
  const workers = Array.from({ length: 40 }, (_, i) => row(`worker-${i}`, { parent: alpha.id }))
  expect(linesOf(narrator, scene(alpha, ...roots, ...workers))).toEqual([
    'good: 30 roots have joined',
    'good: alpha starts 40 actors',
  ])
  expect(linesOf(narrator, scene(alpha, ...roots.slice(2), ...workers))).toEqual(['bad: host-0 and host-1 are gone'])
})
