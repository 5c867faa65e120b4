import satisfies from 'semver/functions/satisfies.js'
import { expect, test } from 'vitest'
import { isInRange } from '../../deploy/runtime/version-range.ts'

const VERSIONS = ['0.0.3', '0.2.1', '20.0.0', '22.11.9', '22.12.0', '22.12.1', '22.13.0', '23.0.0', '24.2.0']
const PARTIALS = [
  '*',
  'x',
  '0',
  '0.0',
  '0.0.3',
  '0.2',
  '22',
  'v22',
  '22.x',
  '22.X.x',
  '22.12',
  '22.12.*',
  '22.12.0',
  '24.2.1',
]
const OPERATORS = ['', '=', '>', '>=', '>= ', '<', '<=', '^', '^ ', '~', '~>']

test('a range of engines means what it means to npm', () => {
  const single = OPERATORS.flatMap((operator) => PARTIALS.map((partial) => operator + partial))
  const hyphens = PARTIALS.flatMap((from) => PARTIALS.map((to) => `${from} - ${to}`))
  const others = ['', '>=20 <23', '^20.19 || >=22.12.1', '18.x||20.x', '>=22.0.0-0', 'lts', '>=20, <23']
  const differing = [...single, ...hyphens, ...others].flatMap((range) =>
    VERSIONS.filter((version) => isInRange(version, range) !== satisfies(version, range)).map(
      (one) => `${one}: ${range}`,
    ),
  )
  expect(differing).toEqual([])
})
