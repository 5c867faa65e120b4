// A web service for machines with a real systemd, and the packages that those get.
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { fixtureScript } from '../../support/fixture-source.ts'
import { execute, newProject } from '../../support/installed.ts'
import type { Datacentre } from './systemd-machines.ts'

const SERVER = fixtureScript(new URL('../fixtures/machine-shop/server.ts', import.meta.url))
const EDITION = fixtureScript(new URL('../fixtures/machine-shop/edition.ts', import.meta.url))
const LOGS = fixtureScript(new URL('../fixtures/machine-shop/logs.ts', import.meta.url))

/** Returns the project's folder. The machines find Node, and two builds named `first` and `second`, in /media/shared. */
export async function prepareShop({ shared }: Datacentre): Promise<string> {
  const manifest = { name: 'shop', type: 'module', scripts: { start: 'node server.js' } }
  const project = await newProject({ manifest, packages: ['pg'] })
  onTestFinished(() => rmSync(project, { recursive: true, force: true }))
  writeFileSync(join(project, 'server.js'), SERVER)
  writeFileSync(join(project, 'logs.js'), LOGS)
  writeEdition(project, 'one')

  for (const build of ['first', 'second']) await execute('cp', ['-a', 'node_modules', join(shared, build)], project)
  const file = join(shared, 'second/greenroom/package.json')
  writeFileSync(file, JSON.stringify({ ...(JSON.parse(readFileSync(file, 'utf8')) as object), build: 'second' }))
  // Each hard link of another test would change this file's time, which `install` takes for an upgrade.
  cpSync(process.execPath, join(shared, 'node'))
  return project
}

export function writeEdition(project: string, edition: string): void {
  writeFileSync(join(project, 'edition.js'), EDITION.replace('$EDITION', edition))
}
