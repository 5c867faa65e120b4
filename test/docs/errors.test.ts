import { expect, test } from 'vitest'
import { readProjectFile, readSources } from './sources.ts'

test('docs/reference/errors.md gives a cause and a cure for exactly the codes in the source', () => {
  const firstArguments =
    readSources().match(/(?<=(?:new GreenroomError|new CommandError|new RolloutError|super)\()[^,)]+/g) ?? []
  const thrown = new Set(firstArguments.flatMap((text) => text.match(/(?<=')[A-Z_]+(?=')/g) ?? []))
  const rows = readProjectFile('docs/reference/errors.md').matchAll(/^\|(`[^|]+)\|(?:[^|\n]+\|){2,3}$/gm)
  const listed = [...rows].flatMap(([, codes = '']) => codes.match(/[A-Z_]+/g) ?? [])
  expect(thrown.size).toBeGreaterThan(50)
  expect(listed.toSorted()).toEqual([...thrown].toSorted())
})
