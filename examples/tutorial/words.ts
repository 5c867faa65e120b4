import { expose, sleep } from 'greenroom'

export function count(text: string): number {
  if (text.trim() === '') throw new RangeError('the text is empty')
  return text.trim().split(/\s+/).length
}

export async function* spell(word: string): AsyncGenerator<string> {
  for (const letter of word) {
    yield letter
    await sleep(100)
  }
}

export const words = expose(import.meta, { count, spell }, 'words')
