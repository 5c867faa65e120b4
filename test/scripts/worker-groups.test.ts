import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { groupFiles, type WorkerGroups } from '../../scripts/tests/worker-groups.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

const directory = useRuntimeDir()

/** The calls are put together here, because this file would otherwise be isolated for their text. */
function call(name: string, args: string): string {
  return `${name}(${args})`
}

function groupsOf(sources: Record<string, string>): WorkerGroups {
  mkdirSync(join(directory.path, 'test'))
  for (const [name, text] of Object.entries(sources)) writeFileSync(join(directory.path, 'test', name), text)
  const files = Object.keys(sources).filter((name) => name.endsWith('.test.ts'))
  return groupFiles(
    files.map((name) => `test/${name}`),
    directory.path,
  )
}

test.each([
  call('expose', "import.meta, {\n  price,\n}, 'shop'"),
  call('expose', "\n  import.meta,\n  { async *prices() { yield { total: 1 } } },\n  'shop',\n"),
  call('entity<Cart>', "import.meta, 'cart', { add }"),
  call('registerError', 'SoldOut'),
  call('registerError', "SoldOut, 'shop/SoldOut'"),
])('files share one module that registers a name, but not two: %j', (registration) => {
  const groups = groupsOf({
    'one.ts': registration,
    'other.ts': registration,
    'support.ts': "export { shop } from './other.ts'",
    'a.test.ts': "import { shop } from './one.ts'",
    'b.test.ts': "import './one.ts'\nimport type { Shop } from './other.ts'",
    'c.test.ts': "import {\n  shop,\n} from './support.ts'",
    'd.test.ts': registration,
  })
  expect(groups).toEqual({
    shared: [['test/a.test.ts', 'test/b.test.ts'], ['test/c.test.ts'], ['test/d.test.ts']],
    isolated: [],
  })
})

test.each([
  call('vi.mock', "'node:os'"),
  call('expose', 'import.meta, { price }, anyName'),
  '// Isolated: fills a table.',
])('a lasting change isolates every file that loads it: %s', (change) => {
  const groups = groupsOf({
    'support.ts': change,
    'a.test.ts': change,
    'b.test.ts': "await import('./support.ts')",
    'c.test.ts': call('fakeClock', ''),
  })
  expect(groups).toEqual({ shared: [['test/c.test.ts']], isolated: ['test/a.test.ts', 'test/b.test.ts'] })
})

test('files that skip mesh time share only with each other', () => {
  const skipping = call('fakeClock', '{ mesh: true }')
  const { shared } = groupsOf({ 'a.test.ts': skipping, 'b.test.ts': call('fakeClock', ''), 'c.test.ts': skipping })
  expect(shared).toEqual([['test/a.test.ts', 'test/c.test.ts'], ['test/b.test.ts']])
})

test('files that compute the name of a kind share only with each other', () => {
  const { shared } = groupsOf({
    'a.test.ts': call('entity', 'import.meta, name, { add }'),
    'b.test.ts': call('entity', "import.meta, 'cart', { add }"),
    'c.test.ts': call('workflow', 'import.meta, name, order'),
  })
  expect(shared).toEqual([['test/a.test.ts', 'test/c.test.ts'], ['test/b.test.ts']])
})

test('a name that is passed to a module that computes a kind clashes like any other', () => {
  const declaring = `import './support.ts'\n${call('declare', "'job'")}`
  const { shared } = groupsOf({
    'support.ts': call('workflow', 'import.meta, name, order'),
    'a.test.ts': declaring,
    'b.test.ts': `import './support.ts'\n${call('entity', "import.meta, 'job', { add }")}`,
    'c.test.ts': declaring,
  })
  expect(shared).toEqual([['test/a.test.ts', 'test/c.test.ts'], ['test/b.test.ts']])
})
