import { expect, test } from 'vitest'
import { keepRecentEvents, MAX_KEPT_NEWS } from '../../../discovery/lookup/events.ts'
import type { Discovery, Observation } from '../../../discovery/shell/discovery.ts'

test('a root keeps recent mesh-wide events, but not events of its own links', () => {
  let tell: (observed: Observation) => void = () => {}
  const registry = { stored: () => undefined }
  const discovery = {
    state: { registry },
    onEvent: (listener: typeof tell) => {
      tell = listener
    },
  }
  const news = keepRecentEvents(discovery as unknown as Discovery)
  for (let term = 1; term <= MAX_KEPT_NEWS + 2; term++) {
    tell({ type: 'stands', term })
    tell({ type: 'linkUp', peerId: 'somebody' })
  }
  expect(news.recent()).toHaveLength(MAX_KEPT_NEWS)
  expect(news.recent()[0]).toMatchObject({ type: 'stands', term: 3 })
  expect(news.recent().at(-1)).toMatchObject({ type: 'stands', term: MAX_KEPT_NEWS + 2 })
})
