import { commandsOf, readPage } from './reader.ts'

/** What the manual shows as the output of its program in which one failure cancels all. */
export const NURSERY_OUTPUT = commandsOf(readPage('docs/start/processes.md')).find(
  ({ line }) => line === 'node nursery.ts',
)!.shown

/** That program, as a reader would copy it. */
export function nurseryProgram(): string {
  return readPage('examples/tutorial/nursery.ts')
}
