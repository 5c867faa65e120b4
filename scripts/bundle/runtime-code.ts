import { readFileSync } from 'node:fs'
import { transformSync } from 'rolldown/utils'

/** Returns a file of this folder as JavaScript, to be shipped in the bundle. */
export function runtimeCode(name: 'cached-script.ts' | 'keep-compiled.ts'): string {
  return transformSync(name, readFileSync(new URL(name, import.meta.url), 'utf8')).code
}
