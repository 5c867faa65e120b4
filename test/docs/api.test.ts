import { expect, test } from 'vitest'
import { apiPage } from '../../scripts/docs/api-page.ts'
import { parseSource } from '../../scripts/docs/source.ts'

/** The reference of a package with one entry file, which may import `./other.ts`. */
function referenceOf(entry: string, other = ''): string {
  parseSource('sample/other.ts', other)
  return apiPage('', [parseSource('sample/index.ts', `// # Sample\n${entry}`)])
}

test('a function has its signatures and its first sentence', () => {
  const page = referenceOf(
    "export { open as connect } from './other.ts'",
    `/** Opens a {@link Door}. It creaks. */
    export function open(name: string, options?: DoorOptions): Promise<Door>
    export function open(...keys: number[]): Door
    export function open(...hidden: unknown[]): unknown {}`,
  )
  expect(page).toContain('- `connect(name, DoorOptions?): Promise<Door>`, `connect(...keys): Door` Opens a `Door`.\n')
})

test('the path of a page becomes a link from the reference folder', () => {
  const page = referenceOf(`/** See docs/guides/pools.md and docs/reference/api.md#deprecated-names. */
    export function open(): void {}`)
  expect(page).toContain('See [pools](../guides/pools.md) and [deprecated names](api.md#deprecated-names).')
})

test('a class shows only its public members', () => {
  const page = referenceOf(`/** A door. */
    export class Door {
      readonly name: string
      #key = 1
      /** Shuts it. */
      shut(): void {}
      /** @internal */
      oil(): void {}
    }`)
  expect(page).toContain('**`Door`**: A door. Has `name: string`.\n\n- `shut()` Shuts it.\n\n## Deprecated')
})

test('a method that two classes share is described once', () => {
  const body = '{\n/** Shuts it. */\nshut(): void {} }'
  const page = referenceOf(`/** A door. */ export class Door ${body}\n/** A gate. */ export class Gate ${body}`)
  expect(page).toContain('- `shut()` Shuts it.\n\n**`Gate`**: A gate.\n\n- `shut` as in `Door`.\n')
})

test('options include inherited and intersected fields, without omitted ones', () => {
  const page = referenceOf(
    `import type { Feature } from './other.ts'
    /** Options. */
    export type DoorOptions = Omit<Feature, 'secret'> & {
      /** Its name. */
      readonly name: string
    }`,
    `interface Base {
      /** The width; default 80. */
      readonly width?: number | 'auto'
      readonly secret?: string
    }
    export interface Feature extends Base {
      /** Locks it. Keep the key. Default: \`false\`. */
      readonly lock?: boolean
    }`,
  )
  expect(page.split('\n').filter((line) => /^\|`[a-z]/.test(line))).toEqual([
    '|`lock`|`false`|Locks it.|',
    "|`width: number \\| 'auto'`|80|The width.|",
    '|`name: string`|required|Its name.|',
  ])
})

test('a deprecated name or field appears only beside its replacement', () => {
  const page = referenceOf(`/** Options. */
    export interface DoorOptions {
      /** Why. */
      readonly reason: string
      /** @deprecated Use {@link reason}. */
      readonly cause?: string
    }
    /** @deprecated Use {@link DoorOptions}. */
    export type Hinges = DoorOptions`)
  expect(page.split('\n').filter((line) => /cause|Hinges/.test(line))).toEqual([
    '|`DoorOptions.cause`|`reason`|',
    '|`Hinges`|`DoorOptions`|',
  ])
})

test.each([
  ['a name without a docstring', 'export function open(): void {}', 'open is public'],
  ['an option without a docstring', '/** A. */ export interface AOptions { a?: 1 }', 'a is public'],
  ['an option without a default', '/** A. */ export interface AOptions { /** B. */ a?: 1 }', 'Default: value'],
  [
    'options with an unreadable base',
    '/** A. */ export interface AOptions extends Unknown {}',
    'cannot find the fields',
  ],
])('generation fails for %s', (_, entry, message) => {
  expect(() => referenceOf(entry)).toThrow(message)
})
