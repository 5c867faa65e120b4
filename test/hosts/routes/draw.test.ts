import { expect, test } from 'vitest'
import { fixedSeeds } from '../../support/seeds.ts'
import { drawScenario, layoutsOf } from './support/draw.ts'
import { type Access, allHaveRoutes, haveRoute, isOneMesh, type Layout, type Site } from './support/layout.ts'

const site = (name: string, access: Access): Site => ({ name, access, hasUp: false })

test('two sites have a route only through at most one common neighbour, which needs no port', () => {
  const [a, b, between, far] = [site('a', 'open'), site('b', 'open'), site('c', 'no port'), site('d', 'dropping NAT')]
  const layout: Layout = {
    sites: [a, b, between, far],
    broken: [
      { ends: [a, b], packets: 'dropped' },
      { ends: [a, far], packets: 'rejected' },
    ],
  }
  expect([haveRoute(layout, a, b), haveRoute(layout, between, far), haveRoute(layout, a, far)]).toEqual([
    true,
    true,
    false,
  ])
  expect([isOneMesh(layout), isOneMesh({ ...layout, sites: [a, b, far] })]).toEqual([true, false])
})

test('thirty seeds draw every kind of site, seed and step, and pairs without a route', () => {
  const scenarios = fixedSeeds(30).map(drawScenario)
  const steps = scenarios.flatMap(({ rounds }) => rounds.flat())
  const starts = steps.filter((step) => step.type === 'start')
  expect(new Set(steps.map(({ type }) => type)).size).toBe(5)
  expect(new Set(starts.map(({ site: { access } }) => access)).size).toBe(7)
  expect(new Set(starts.flatMap(({ seed }) => seed?.form ?? [])).size).toBe(4)
  expect(scenarios.filter(({ rounds }) => !layoutsOf(rounds.flat()).every(allHaveRoutes))).toHaveLength(10)
})
