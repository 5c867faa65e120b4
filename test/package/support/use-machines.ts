import { join } from 'node:path'
import { beforeAll } from 'vitest'
import { GREENROOM_VERSION } from '../../../node/system/version.ts'
import type { Site } from '../../deploy/site.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { releasesSince } from '../../support/released.ts'
import { BankMachine } from './bank-machine.ts'
import { asPackage, type Build } from './builds.ts'

interface Machines {
  /** A new machine that has the package of this version: a release, or this build's. */
  readonly machine: (name: string, version: string) => BankMachine
  readonly upgrade: (machine: BankMachine) => void
}

/** Compiles this build and each release that can deploy, before the file's tests. */
export function useMachines(runtime: { readonly path: string }): Machines {
  const builds = new Map<string, Build>()
  beforeAll(async () => {
    for (const release of releasesSince('0.3.0')) builds.set(release, await asPackage(release))
    builds.set(GREENROOM_VERSION, await asPackage())
  }, INSTALL_MS)
  return {
    machine: (name, version) => new BankMachine(join(runtime.path, name), builds.get(version)!),
    upgrade: (machine) => machine.install(builds.get(GREENROOM_VERSION)!),
  }
}

/** The edition of a running site, and the value of its variable `A`. */
export async function answersOf(site: Site): Promise<{ edition: string; variable: string }> {
  const { A } = JSON.parse(await site.get('/env')) as { A: string }
  return { edition: await site.get(), variable: A }
}
