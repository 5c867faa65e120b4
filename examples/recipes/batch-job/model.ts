import { readFile } from 'node:fs/promises'
import { expose } from 'greenroom'

/** For each language, how often each pair of letters was seen. */
export type Model = Record<string, Record<string, number>>

// Each worker is a process, and so has its own copy of this variable.
let model: Model

export async function load(): Promise<void> {
  model = JSON.parse(await readFile(new URL('model.json', import.meta.url), 'utf8')) as Model
  console.error(`process ${process.pid} has loaded the model`)
}

export function predict(text: string): string {
  const pairs = pairsOf(text)
  if (pairs.length === 0) throw new RangeError('the text has no words')
  const scores = Object.entries(model).map(([language, counts]) => ({
    language,
    score: pairs.reduce((sum, pair) => sum + Math.log(1 + (counts[pair] ?? 0)), 0),
  }))
  return scores.reduce((best, next) => (next.score > best.score ? next : best)).language
}

export function pairsOf(text: string): string[] {
  return Array.from(text.toLowerCase().matchAll(/(?=(\p{L}[\p{L} ]))/gu), (match) => match[1]!)
}

export const classifier = expose(import.meta, { load, predict })
