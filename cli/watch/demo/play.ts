import { expose, type ExposedModule, sleep } from '../../../index.ts'

/** Answers after a short delay that depends on the line. */
export async function say(line: string): Promise<string> {
  await sleep(1 + (line.length % 7))
  return line.toUpperCase()
}

/** Fails for every ninth input. */
export async function recall(words: number): Promise<number> {
  await sleep(2)
  if (words % 9 === 0) throw new RangeError(`the line ${words} is forgotten`)
  return words
}

/** An endless stream of lines. */
export async function* prompt(everyMs: number): AsyncGenerator<string> {
  for (let line = 1; ; line++) {
    await sleep(everyMs)
    yield `line ${line}`
  }
}

export const play: ExposedModule = expose(import.meta, { say, recall, prompt }, 'play')
