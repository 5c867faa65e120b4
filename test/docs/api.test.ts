import { expect, test } from 'vitest'
import { type Area, readAreas } from '../../scripts/docs/api-areas.ts'
import { areaPage } from '../../scripts/docs/area-page.ts'
import { corePage } from '../../scripts/docs/core-page.ts'
import { typeNamesIn } from '../../scripts/docs/helper-types.ts'
import { MAX_SIGNATURE_LENGTH } from '../../scripts/docs/signature.ts'
import { parseSource } from '../../scripts/docs/source.ts'

const PLATFORM_TYPES = `AbortSignal AsyncDisposable AsyncGenerator AsyncIterable AsyncIterableIterator Awaited Date
  Disposable Error Exclude Extract IncomingMessage Iterable IteratorResult NonNullable Omit Parameters Pick Promise
  PromiseLike PropertyKey Readonly ReadonlyMap Record ReturnType Server Symbol Uint8Array URL Writable`.split(/\s+/)

const TYPE_PARAMETERS =
  `Api Args Class F Fields Fn Functions Handed Input Item Key L Listed Name One Other Outcome R Receive Result S
  Send Signals Sources Started State T Value View`.split(/\s+/)

/** A line of code of its own, or the code that begins a field's list item. */
const SIGNATURE = /(?<=^`)[^`\n]+(?=`$)|(?<=^- `)\w+\??[:(][^`\n]+/gm
const DEFINITION = /(?<=```ts\n)(?:type |interface | +\w+\??:)[^]*?(?=```)/g

/** The areas of a package with one entry file, which may import `./other.ts`. */
function areasOf(entry: string, other = ''): Area[] {
  parseSource('sample/other.ts', other)
  return readAreas(new Map([['sample', parseSource('sample/index.ts', `// # Sample\n${entry}`)]]))
}

function pageOf(entry: string, other = ''): string {
  const areas = areasOf(entry, other)
  return areaPage(areas[0]!, areas)
}

const realPages = readAreas().map((area, _, areas) => areaPage(area, areas))

test('a function has its signatures and its whole docstring', () => {
  const page = pageOf(
    "export { open as connect } from './other.ts'",
    `/**
      * Opens a {@link Door}.
      * It creaks.
      *
      * - Oil helps.
      * - So does
      *   patience.
      *
      * @param name of the room
      * @throws Locked at night
      * @throws whatever falls
      * @example
      * \`\`\`ts
      * if (late)
      *   open('hall')
      * \`\`\`
      */
    export function open(name: string, options?: DoorOptions): Promise<Door>
    export function open(...keys: number[]): Door
    export function open(...hidden: unknown[]): unknown {}`,
  )
  expect(page.slice(page.indexOf('## Functions')).split('\n\n')).toEqual([
    '## Functions',
    '### `connect`',
    '`connect(name: string, options?: DoorOptions): Promise<Door>`',
    '`connect(...keys: number[]): Door`',
    'Opens a `Door`. It creaks.',
    '- Oil helps.\n- So does patience.',
    '- `name`: of the room.\n- Throws `Locked` at night.\n- Throws whatever falls.',
    "```ts\nif (late)\n  open('hall')\n```\n",
  ])
})

test('each overload keeps its own docstring', () => {
  const page = pageOf(`/** A door. */
    export interface Door {
      /** By hand. */ open(): void
      /** With a key. */ open(key: number): void
    }`)
  expect(page).toContain('`Door.open()`\n\nBy hand.\n\n`Door.open(key: number)`\n\nWith a key.')
})

test('the path of a page becomes a link from the folder of the areas', () => {
  const page = pageOf(`/** See docs/guides/pools.md and docs/reference/api.md#all-areas. */
    export function open(): void {}`)
  expect(page).toContain('See [pools](../../guides/pools.md) and [all areas](../api.md#all-areas).')
})

test('a class shows only its public members', () => {
  const page = pageOf(`/** A door. */
    export class Door {
      readonly name: string
      #key = 1
      /** Shuts it. */
      shut(): void {}
      /** @internal */
      oil(): void {}
    }`)
  expect(page).toMatch(/A door\.\n\n- `name: string`\n\n#### `Door.shut`\n\n`Door.shut\(\)`\n\nShuts it\.\n$/)
})

test('an error class is not among the types', () => {
  const page = pageOf('/** Stuck. */ export class Jammed extends GreenroomError {}\n/** A. */ export type Side = 1 | 2')
  expect(page.match(/^##.*/gm)).toEqual(['## Error classes', '### `Jammed`', '## Types', '### `Side`'])
})

test('options include the fields of private types, without omitted ones, and refer to public types', () => {
  const page = pageOf(
    `import type { Feature } from './other.ts'
    /** Options. */
    export interface PaintOptions {
      /** Its colour. */
      readonly colour: string
    }
    /** Options. */
    export type DoorOptions = Omit<Feature, 'secret'> & PaintOptions`,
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
  expect(page.match(/^(- |It includes).*/gm)).toEqual([
    '- `colour: string` Its colour.',
    'It includes [`PaintOptions`](sample.md#paintoptions).',
    '- `lock?: boolean` Locks it. Keep the key. Default: `false`.',
    "- `width?: number | 'auto'` The width; default 80.",
  ])
})

test("the core page takes each name's signature from the source", () => {
  const areas = areasOf('/** Opens. */ export function open(name: string): void {}')
  expect(corePage('### `open`\n\n`open()`\n\nOpens it.\n\n', areas)).toContain('`open(name: string)`\n\nOpens it.')
  expect(() => corePage('### `shut`\n\n`shut()`\n\n', areas)).toThrow('shut, which is not exported')
})

test.each([
  ['NoInfer<A | B>[]', '(A | B)[]'],
  ['Map<A, NoInfer<B>>[]', 'Map<A, B>[]'],
  ['F & ReturnsValue<F>', 'F'],
  ["Omit<A, 'b'> & Pick<A, 'b'>", 'A'],
  ["Omit<A, 'b'> & Pick<A, 'c'>", "Omit<A, 'b'> & Pick<A, 'c'>"],
  ['{ a?: 1 | undefined; b: 2 | undefined }', '{ a?: 1; b: 2 | undefined }'],
  ['{ a?: { b: 2 | undefined } }', '{ a?: { b: 2 | undefined } }'],
  ['F extends () => infer R ? R : never', 'R'],
  ["Kind['~kind']['view']", 'View'],
])('a signature prints %s as %s', (type, plain) => {
  const page = pageOf(`/** Opens. */ export function open(key: ${type}): void {}`)
  expect(page.match(SIGNATURE)).toEqual([`open(key: ${plain})`])
})

test('a page defines the private types of its signatures, and those that they name', () => {
  const page = pageOf(`type Tooth = 1 | 2
    type Key = Tooth[]
    type Unused = 3
    /** Opens. */ export function open(key: Key): void {}`)
  expect(page.match(DEFINITION)).toEqual(['type Key = Tooth[]\n', 'type Tooth = 1 | 2\n'])
})

test('no signature of the real API is too long', () => {
  const signatures = realPages.join('\n').match(SIGNATURE)!
  expect(signatures.filter(({ length }) => length > MAX_SIGNATURE_LENGTH)).toEqual([])
})

test('the real API defines every type that it names', () => {
  const pages = realPages.join('\n')
  const known = new Set([...pages.match(/(?<=^### `)\w+/gm)!, ...PLATFORM_TYPES, ...TYPE_PARAMETERS])
  const named = [...pages.match(SIGNATURE)!, ...pages.match(DEFINITION)!].flatMap(typeNamesIn)
  expect(named.filter((name) => !known.has(name))).toEqual([])
})

test('no heading appears twice on a page of the real API', () => {
  for (const page of realPages) {
    const headings = page.match(/^#.*/gm)!
    expect(headings).toEqual([...new Set(headings)])
  }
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
  [
    'a specialist name without a sub-path',
    '\n// # Specialist names\n/** A. */ export function peek(): void {}',
    'peek is among the specialist names',
  ],
])('generation fails for %s', (_, entry, message) => {
  expect(() => pageOf(entry)).toThrow(message)
})
