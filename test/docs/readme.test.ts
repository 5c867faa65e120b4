import { expect, test } from 'vitest'
import { readProjectFile } from './sources.ts'

function numbersIn(text: string): string[] {
  return text.match(/\b\d+(?:[,.]\d+)*/g) ?? []
}

test("each of the README's figures stands with its peer in one section of the performance page", () => {
  const measured = readProjectFile('docs/reference/performance.md').split(/^## /m).map(numbersIn)
  const [, section = ''] = /^## Performance\n([^]*?)^## /m.exec(readProjectFile('README.md'))!
  const [_heading, _rule, ...rows] = section.split('\n').filter((line) => line.startsWith('|'))
  const isMeasured = (row: string): boolean => {
    const figures = numbersIn(row.split('|').slice(2).join('|'))
    return figures.length === 2 && measured.some((part) => figures.every((figure) => part.includes(figure)))
  }
  expect(rows).not.toEqual([])
  expect(rows.filter((row) => !isMeasured(row))).toEqual([])
})

test('the libp2p page lists exactly the libp2p packages that greenroom depends on', () => {
  const { dependencies } = JSON.parse(readProjectFile('package.json')) as { dependencies: Record<string, string> }
  const used = Object.keys(dependencies).filter((name) => /libp2p|multiformats/.test(name))
  const [, section = ''] = /^## The packages\n([^]*?)^## /m.exec(readProjectFile('docs/start/libp2p.md'))!
  const firstCells = section.match(/^\| `[^|]+/gm) ?? []
  const listed = firstCells.flatMap((cell) => [...cell.matchAll(/`(.+?)`/g)].map(([, name]) => name))
  expect(new Set(listed)).toEqual(new Set(used))
})
