import { hash } from 'node:crypto'
import { posix, win32 } from 'node:path'
import { zstdCompressSync } from 'node:zlib'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { digestsOf, findParts, packManifest, unpackManifest } from '../../../../features/code/format/manifest-delta.ts'
import { encodeManifest, type FileEntry, type Manifest } from '../../../../features/code/format/manifest.ts'
import { MAX_MANIFEST_BYTES, MAX_MANIFEST_FILES, readManifest } from '../../../../features/code/format/read-manifest.ts'
import { GreenroomError } from '../../../../node/errors/errors.ts'

const SEED = 39
const file = (path: string, content = path): FileEntry => ({
  path,
  hash: hash('sha256', content),
  size: content.length,
})
const files = (...paths: string[]): Partial<Manifest> => ({ files: paths.map((path) => file(path)) })
const encode = (fields: object) => encodeManifest({ format: 1, files: [], links: [], hostPackages: [], ...fields })
const packages = encode(files('node_modules/zod/index.js'))

/** The manifest, or undefined after a proper refusal. */
function tryRead(bytes: Uint8Array): Manifest | undefined {
  try {
    return readManifest(bytes).manifest
  } catch (error) {
    if (error instanceof GreenroomError && error.code === 'CODE_REFUSED' && !/\p{Cc}/u.test(error.message))
      return undefined
    throw error
  }
}

// Security: Write outside the code cache with a path or link
test.each<[string, object, RegExp]>([
  ['an absolute path', files('/a'), /absolute/],
  ['..', files('a/../../b'), /'\.\.'/],
  ['an empty path', files(''), /empty/],
  ['a backslash', files('..\\a'), /rename/],
  ['a drive', files('C:a'), /rename/],
  ['a control character', files('a\u001B[2J'), /a\\x1b\[2J/],
  ['half a character', files('\uD800'), /rename/],
  ['a long name', files('é'.repeat(128)), /255 bytes/],
  ['a long path', files(`${'a/'.repeat(512)}a`), /1025 bytes/],
  ['a duplicate', files('a', 'a'), /twice/],
  ['a duplicate by case', files('a.ts', 'A.ts'), /'a.ts' and 'A.ts'/],
  ['folders that differ by case', files('lib/a', 'Lib/b'), /'lib' and 'Lib'/],
  ['a duplicate by accent', files('caf\u00E9', 'cafe\u0301'), /same path/],
  ['an entry below a file', files('a', 'a/b'), /also a folder/],
  ['an entry below a link', { ...files('a/b'), links: [{ path: 'a', target: '' }] }, /also a folder/],
  ['a link out of the tree', { links: [{ path: 'a', target: '..' }] }, /not a folder/],
  ['a link to a file', { ...files('b'), links: [{ path: 'a', target: 'b' }] }, /not a folder/],
  ['a file link out of the tree', { fileLinks: [{ path: 'a', target: '../b' }] }, /not a file/],
  ['a file link outside the tree', { ...files('b'), fileLinks: [{ path: '../a', target: 'b' }] }, /'\.\.'/],
  ['an empty folder outside the tree', { folders: ['../a'] }, /'\.\.'/],
  ['an empty folder below a link', { folders: ['a/b'], links: [{ path: 'a', target: '' }] }, /also a folder/],
  ['a link to itself', { links: [{ path: 'a', target: 'a' }] }, /not a folder/],
  ['a link into packages that it lacks', { links: [{ path: 'a', target: '', inPackages: true }] }, /not a folder/],
  ['packages that were not offered', { packages: packages.id }, /other packages/],
  ['a copy of greenroom', files('app/node_modules/Greenroom/index.js'), /host's greenroom/],
  ['a host package that is a path', { hostPackages: [{ path: 'a', name: '../..', version: '1' }] }, /package's name/],
  ['a hash that is a path', { files: [{ ...file('a'), hash: '../a' }] }, /SHA-256/],
  ['a negative size', { files: [{ ...file('a'), size: -1 }] }, /size is -1/],
  ['two sizes of one hash', { files: [file('a', 'x'), { ...file('b', 'x'), size: 2 }] }, /another size/],
  ['too many files', { files: Array.from({ length: MAX_MANIFEST_FILES + 1 }, () => 0) }, /100001 entries/],
  ['too many folders', files(...Array.from({ length: 999 }, (_, at) => at + '/a'.repeat(101))), /100000 folders/],
  ['a newer format', { format: 2, files: 'other' }, /upgrade greenroom/],
])('a manifest with %s is refused', (_what, fields, message) => {
  expect(() => readManifest(encode(fields).bytes)).toThrow(message)
})

test('a manifest may have accents, spaces, unknown fields, and links to its root and into its packages', () => {
  const links = [
    { path: 'node_modules/app', target: '' },
    { path: 'node_modules/zod', target: 'node_modules/zod', inPackages: true },
  ]
  const own = encode({ ...files('my dätä/#1 [a].csv', '..a', 'greenroom/a'), links, packages: packages.id, later: 1 })
  expect(readManifest(own.bytes, packages)).toMatchObject({ id: own.id, manifest: { links } })
})

test('an accepted manifest has distinct paths inside its tree, and links only to its folders', async () => {
  const odd = fc.constantFrom('A', '\u00E9', 'e\u0301', '..', '.', '', 'c:', '..\\a', '\0', '...')
  const name = fc.oneof({ arbitrary: fc.constantFrom('a', 'b', 'c', '\u00E9'), weight: 8 }, odd)
  const path = fc.array(name, { minLength: 1, maxLength: 3 }).map((names) => names.join('/'))
  const links = fc.array(fc.record({ path, target: fc.oneof(path, name) }), { maxLength: 2 })
  let accepted = 0
  const property = fc.property(fc.array(path, { maxLength: 4 }), links, (paths, sent) => {
    if (tryRead(encode({ ...files(...paths), links: sent }).bytes) === undefined) return
    accepted += 1
    const all = [...paths, ...sent.map((link) => link.path)]
    for (const one of all) {
      expect(posix.resolve('/tree', one)).toBe(`/tree/${one}`)
      expect(win32.resolve('D:\\tree', one)).toBe(`D:\\tree\\${one.replaceAll('/', '\\')}`)
    }
    const folded = all.map((one) => `${one.normalize().toLowerCase()}/`)
    for (const one of folded) expect(folded.filter((other) => other.startsWith(one))).toHaveLength(1)
    for (const { target } of sent) expect(target === '' || all.some((one) => one.startsWith(`${target}/`))).toBe(true)
  })
  await fc.assert(property, { seed: SEED, numRuns: 2_000 })
  expect(accepted).toBeGreaterThan(200)
})

test('any bytes are read as a manifest or refused, in one safe line', async () => {
  const valid = encode({ ...files('a/b', 'c'), links: [{ path: 'd', target: 'a' }] })
  const field = fc.constantFrom('format', 'files', 'links', 'hostPackages', 'packages', 'platform')
  const bytes = fc.oneof(
    fc.uint8Array(),
    fc.json().map((text) => Buffer.from(text)),
    fc.tuple(field, fc.jsonValue()).map(([key, value]) => encode({ ...valid.manifest, [key]: value }).bytes),
    fc.tuple(fc.nat(valid.bytes.length - 1), fc.nat(255)).map(([at, byte]) => valid.bytes.with(at, byte)),
  )
  await fc.assert(
    fc.property(bytes, (one) => (tryRead(one)?.format ?? 1) === 1),
    { seed: SEED, numRuns: 500 },
  )
})

test('a manifest arrives unchanged, whichever older one the host has', async () => {
  const all = Array.from({ length: 300 }, (_, at) => file(`src/${at}.ts`))
  const edited = fc
    .array(fc.tuple(fc.nat(300), fc.nat(40), fc.subarray(all.slice(0, 40))), { maxLength: 4 })
    .map((edits) => encode({ files: edits.reduce((list, [at, n, more]) => list.toSpliced(at, n, ...more), all) }).bytes)
  const property = fc.asyncProperty(edited, edited, async (base, next) => {
    const packed = await packManifest(next, findParts(digestsOf(next), base))
    return Buffer.compare(unpackManifest(packed, base), next) === 0
  })
  await fc.assert(property, { seed: SEED, numRuns: 50 })
})

test('a packed manifest cannot expand beyond the limit, by compression or by copies', () => {
  const large = Buffer.alloc(MAX_MANIFEST_BYTES + 4, ' ').fill('[]\n', 0, 3)
  expect(() => unpackManifest(zstdCompressSync(large))).toThrow(/more than/)
  const copies = `${JSON.stringify(Array.from({ length: 33 }, () => [0, 0, 2 ** 20]))}\n`
  expect(() => unpackManifest(zstdCompressSync(copies), Buffer.alloc(2 ** 20))).toThrow(/more than/)
})
