import { globSync } from 'node:fs'
import { expect, test } from 'vitest'
import { quotedExamples } from '../../scripts/docs/quote-examples.ts'
import { links, resolves } from './page-links.ts'
import { readProjectFile, SOURCE_FOLDERS } from './sources.ts'

const root = new URL('../../', import.meta.url)
const index = new URL('docs/README.md', root)

/** The files that match a pattern. Each pattern must match some, or a move would switch a test off. */
function filesMatching(...patterns: readonly string[]): string[] {
  return patterns.flatMap((pattern) => {
    const files = globSync(pattern, { cwd: root })
    if (files.length === 0) throw new Error(`no file matches ${pattern}`)
    return files
  })
}

function urlOf(file: string): URL {
  return new URL(file, root)
}

test('every link leads to an existing file and heading', () => {
  const broken = filesMatching('*.md', 'llms.txt', 'docs/**/*.md', '{bench,examples,test}/**/*.md').flatMap((file) =>
    links(urlOf(file))
      .filter((link) => !resolves(link))
      .map((link) => `${file}: ${link.href}`),
  )
  expect(broken).toEqual([])
})

// test/package/pack.process.test.ts checks the real tarball. This check needs no build.
test('a page of the package links only to files of the package', () => {
  const { files } = JSON.parse(readProjectFile('package.json')) as { files: string[] }
  const packed = ['README.md', 'LICENSE', 'package.json', ...files].map((path) => urlOf(path).pathname)
  const isPacked = ({ pathname }: URL): boolean => packed.some((path) => `${pathname}/`.startsWith(`${path}/`))
  const pages = filesMatching('*.md', '{docs,bench,examples}/**/*.md').map(urlOf).filter(isPacked)
  const outside = pages.flatMap((page) =>
    links(page)
      .filter((link) => !isPacked(link))
      .map((link) => `${page.pathname}: ${link.pathname}`),
  )
  expect(outside, 'name such a file as code, without a link').toEqual([])
})

test('every page and heading that the code names exists', () => {
  const files = filesMatching(`{${SOURCE_FOLDERS},bench,examples,scripts,test}/**/*.ts`, '*.ts', 'examples/deploy/*')
  const named = files.flatMap((file) =>
    [...readProjectFile(file).matchAll(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g)].map(([path]) => ({ file, path })),
  )
  expect(named).not.toEqual([])
  expect(named.filter(({ path }) => !resolves(urlOf(path)))).toEqual([])
})

test("the index, or the API's first page, lists every page", () => {
  const listed = new Set([index, ...links(index), ...links(urlOf('docs/reference/api.md'))].map(({ href }) => href))
  expect(filesMatching('docs/**/*.md').filter((page) => !listed.has(urlOf(page).href))).toEqual([])
})

test('llms.txt lists the pages of the index', () => {
  const pagesOf = (page: URL): Set<string> => new Set(links(page).map(({ href }) => href))
  expect(pagesOf(urlOf('llms.txt'))).toEqual(pagesOf(index))
})

test('every example is quoted or linked', () => {
  const pages = filesMatching('README.md', 'examples/README.md', 'docs/**/*.md')
  const quoted = pages.flatMap((page) => quotedExamples(readProjectFile(page))).map(({ file }) => urlOf(file))
  const linked = pages.map(urlOf).flatMap(links)
  const shown = new Set([...quoted, ...linked].map(({ href }) => href))
  const examples = filesMatching('examples/{*,guides/*,readme/*,testing/*,tutorial/*}.{ts,cjs}')
  expect(examples.filter((file) => !shown.has(urlOf(file).href))).toEqual([])
})
