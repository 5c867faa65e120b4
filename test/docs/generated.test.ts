import { expect, test } from 'vitest'
import { stalePages } from '../../scripts/docs/stale-pages.ts'

test('the generated parts of the docs match the source', async () => {
  expect([...(await stalePages()).keys()], 'these pages are stale: run `npm run docs`').toEqual([])
})
