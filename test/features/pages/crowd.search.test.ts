import { afterAll, beforeAll, expect, test } from 'vitest'
import { installProject, type Project } from '../../../bench/pages/project.ts'
import { BACKLOG_KEY, Site } from '../../../bench/pages/site.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { INSTALL_MS } from '../../support/installed.ts'

const timeout = deadline(10 * 60_000)

let project: Project

beforeAll(async () => {
  project = await installProject()
}, INSTALL_MS)
afterAll(() => project[Symbol.dispose]())
expectNothingLeft()

test('10,000 pages on one key all get the last state, beside a page that does not read', { timeout }, async () => {
  await using site = await Site.start(project, 'users')
  const crowd = await site.open(10_000, () => ['final'])
  const stuck = await site.openStuck(1, ['final'])

  for (let change = 0; change < 20; change++) await site.change(['final', BACKLOG_KEY])
  expect(await crowd.caughtUp()).toBe(10_000)

  stuck.thaw()
  expect(await stuck.caughtUp()).toBe(2)
})

test('a gateway admits 10,000 invited pages, and closes none of them', { timeout }, async () => {
  await using site = await Site.start(project, 'invited')
  const crowd = await site.open(10_000, () => ['final'])

  await site.change(['final'])
  expect(await crowd.caughtUp()).toBe(10_000)
})

test('pages watch 10,000 distinct keys through one gateway', { timeout }, async () => {
  await using site = await Site.start(project, 'users')
  const keys = Array.from({ length: 10_000 }, (_, i) => `match-${i}`)
  const crowd = await site.open(1_000, (page) => keys.slice(10 * page, 10 * (page + 1)))

  await site.change(keys)
  expect(await crowd.caughtUp()).toBe(10_000)
})
