import { existsSync, globSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { quotedExamples, quotingPages } from '../../scripts/docs/quote-examples.ts'

const root = new URL('../../', import.meta.url)
const texts = quotingPages().map((page) => readFileSync(page, 'utf8'))
const pages = globSync('docs/*.md', { cwd: root })

function prose(page: URL): string {
  return readFileSync(page, 'utf8').replaceAll(/^```[^]*?^```/gm, '')
}

function links(page: URL): string[] {
  return [...prose(page).matchAll(/\]\((?!https?:)([^)]+)/g)].map(([, target = '']) => target)
}

/** The anchors that GitHub derives from a page's headings. */
function anchors(page: URL): string[] {
  return [...prose(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  )
}

function resolves(link: URL): boolean {
  return existsSync(link) && (link.hash === '' || anchors(link).includes(link.hash.slice(1)))
}

test('every example is quoted or linked', () => {
  const quoted = new Set(texts.flatMap(quotedExamples).map(({ file }) => file))
  const files = globSync('examples/{*,testing/*,tutorial/*}.{ts,cjs}', { cwd: root })
  expect(files.filter((file) => !quoted.has(file) && !texts.some((text) => text.includes(`](../${file})`)))).toEqual([])
})

test('the README links to every page', () => {
  const linked = new Set(links(new URL('README.md', root)))
  expect(pages.filter((page) => !linked.has(page))).toEqual([])
})

test.each([...globSync(['*.md', '{bench,test}/**/*.md'], { cwd: root }), ...pages])(
  'the links in %s lead to existing files and headings',
  (file) => {
    const page = new URL(file, root)
    expect(links(page).filter((link) => !resolves(new URL(link, page)))).toEqual([])
  },
)
