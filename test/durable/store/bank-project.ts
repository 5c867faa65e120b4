import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const index = new URL('../../../index.ts', import.meta.url).href

export const UP = ['up', '--name', 'one', '--listen', '127.0.0.1:0', '--allow-code', '--profile', 'lan']
export const DEPOSIT = ['call', 'bank', 'account#deposit', 'ada', '5']

/** Writes a project to deploy below a folder, and returns its module. */
export function writeProject(parent: string): string {
  const folder = join(parent, 'project')
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), '{ "name": "bank", "type": "module" }')
  writeFileSync(
    join(folder, 'bank.ts'),
    // A checkout has no dist/, and a computed import is not shipped.
    `const { entity } = await import(String('${index}'))
    const deposit = (self, cents) => (self.state.cents += cents)
    export const accounts = entity(import.meta, 'account', { deposit }, { initial: () => ({ cents: 0 }) })`,
  )
  return join(folder, 'bank.ts')
}
