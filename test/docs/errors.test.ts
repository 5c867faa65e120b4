import { expect, test } from 'vitest'
import { readProjectFile, readSources } from './sources.ts'

test('docs/reference/errors.md gives a cause and a cure for exactly the codes in the source', () => {
  const sources = readSources()
  const firstArguments =
    sources.match(/(?<=(?:new GreenroomError|new CommandError|new RolloutError|super)\()[^,)]+/g) ?? []
  // A claim takes the code of its error from a `Silence`.
  const silenceCodes = sources.match(/(?<=interface Silence \{\s+readonly code: ).+/g) ?? []
  const thrown = new Set(
    [...firstArguments, ...silenceCodes].flatMap((text) => text.match(/(?<=')[A-Z_]+(?=')/g) ?? []),
  )
  const rows = readProjectFile('docs/reference/errors.md').matchAll(/^\|(`[^|]+)\|(?:[^|\n]+\|){2,3}$/gm)
  const listed = [...rows].flatMap(([, codes = '']) => codes.match(/[A-Z_]+/g) ?? [])
  expect(thrown.size).toBeGreaterThan(50)
  expect(listed.toSorted()).toEqual([...thrown].toSorted())
})
