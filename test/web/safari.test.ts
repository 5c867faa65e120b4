import { rolldown } from 'rolldown'
import { afterEach, expect, test, vi } from 'vitest'
import { forSafari, SAFARI } from '../../scripts/bundle/for-safari.ts'
import { buildDashboardPage } from '../../scripts/dashboard-page.ts'
import type * as Shim from '../../web/shims/float16.ts'
import { buildBundle } from './support/site.ts'

afterEach(() => vi.unstubAllGlobals())

async function bundleOf(expression: string): Promise<string> {
  const source = `export const use = (a, b) => ${expression}`
  const page = { name: 'page', resolveId: (id: string) => id, load: () => source }
  await using bundle = await rolldown({ input: 'page.ts', plugins: [page, forSafari], transform: { target: SAFARI } })
  return (await bundle.generate()).output[0].code
}

test("greenroom/web and the dashboard's page use no built-in that Safari 17.4 lacks", async () => {
  await expect(buildBundle()).resolves.toContain('export')
  expect((await buildDashboardPage()).has('page.js')).toBe(true)
})

test.each([
  'a.getOrInsert(b, 1)',
  'a.getOrInsertComputed(b, b)',
  'RegExp.escape(a)',
  'Error.isError(a)',
  'Promise.try(a)',
  'a.values()\n  .find(b)',
  'Iterator.from(a)',
  'a.union(b)',
  'a.toBase64()',
  'Uint8Array.fromHex(a)',
  'a[Symbol.dispose]()',
  'new AsyncDisposableStack()',
  'a instanceof SuppressedError',
])('a bundle for browsers is refused if it has %j', async (expression) => {
  await expect(bundleOf(expression)).rejects.toThrow(/Safari 17\.4 must run this bundle, so avoid: .+ in page\.ts/)
})

test('a bundle for browsers may map an array of values, and name a newer built-in in a comment', async () => {
  await expect(bundleOf('/** Not Promise.try(a). */ Object.values(a).map(b)')).resolves.toContain('Object.values')
})

test('a page without Float16Array gets a Float32Array of the same numbers', async () => {
  const numbers = [1.5, -0, 2 ** -24, 65_504, -Infinity, NaN]
  const { buffer } = Float16Array.from(numbers)
  vi.stubGlobal('Float16Array', undefined)
  // The query loads the module anew.
  const shim = (await import(new URL('../../web/shims/float16.ts?absent', import.meta.url).href)) as typeof Shim
  expect(new shim.Float16Array(buffer)).toEqual(Float32Array.from(numbers))
})
