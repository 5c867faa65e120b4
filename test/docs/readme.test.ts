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
