import type { Output } from '../kit/output/output.ts'
import { visible } from '../kit/output/text.ts'
import { readIfThere } from './places.ts'
import { replaceFile, run } from './system.ts'

/** One change of the machine. */
export interface Step {
  /** In the imperative, such as `create the user greenroom`. */
  readonly what: string
  /** The content of a file that it writes. */
  readonly text?: string
  readonly take: () => void | Promise<void>
}

export function command(...words: readonly string[]): Step {
  return { what: `run ${words.join(' ')}`, take: () => void run(...words) }
}

/** No step if the file has that text already. */
export function write(file: string, text: string): Step[] {
  return readIfThere(file) === text ? [] : [{ what: `write ${file}`, text, take: () => replaceFile(file, text) }]
}

/** Takes the steps, or with `isDryRun` only prints them. */
export async function takeSteps(steps: readonly Step[], isDryRun: boolean, output: Output): Promise<void> {
  for (const { what, text, take } of steps) {
    if (!output.json) await output.line(visible(isDryRun ? `would ${what}` : what))
    if (!isDryRun) await take()
    else if (!output.json && text !== undefined) await output.line(text.trimEnd().replaceAll(/^(?=.)/gm, '    '))
  }
}
