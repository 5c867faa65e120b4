import { mkdirSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fixtureSource } from '../../support/fixture-source.ts'
import { checkout } from '../../support/installed.ts'

export const UP = ['up', '--name', 'one', '--listen', '127.0.0.1:0', '--allow-code', '--profile', 'lan']
export const DEPOSIT = ['call', 'bank', 'account#deposit', 'ada', '5']

/** Writes a project to deploy below a folder, and returns its module. */
export function writeProject(parent: string): string {
  const folder = join(parent, 'project')
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), '{ "name": "bank", "type": "module" }')
  writeFileSync(
    join(folder, 'bank.ts'),
    fixtureSource(new URL('fixtures/deployed-bank.ts', import.meta.url), relative(folder, join(checkout, 'index.ts'))),
  )
  return join(folder, 'bank.ts')
}
