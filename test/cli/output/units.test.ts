import { expect, test } from 'vitest'
import { showRate } from '../../../cli/kit/output/units.ts'

test('a rate has at most five characters, also where it is rounded up', () => {
  const rates = [undefined, 0, 9.94, 9.96, 99_999, 99_999.6, 9_999_499, 9_999_999]
  expect(rates.map(showRate)).toEqual(['-', '0', '9.9', '10', '99999', '100k', '9999k', '10M'])
})
