import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeAll, describe, expect, test } from 'vitest'
import { INSTALL_MS } from '../support/installed.ts'
import { lastReleaseBuild } from '../support/last-release.ts'
import { settledBreaches } from './settled.ts'
import type { OlderCore } from './simulation-options.ts'
import { upgrade } from './upgrade.ts'

/** Defines tests for each seed, in which a mesh of the last release is upgraded one root at a time. */
export function describeReleasedCore(seeds: readonly number[]): void {
  let older: OlderCore

  beforeAll(async () => {
    older = await loadReleasedCore()
  }, INSTALL_MS)

  describe.each(['elastic', 'quorum'] as const)('an upgrade (%s)', (electorate) => {
    test.each(seeds)('breaks no law, and ends with a roll: seed %i', (seed) => {
      expect(settledBreaches(upgrade(seed, electorate, older))).toEqual([])
    })
  })
}

async function loadReleasedCore(): Promise<OlderCore> {
  const folder = join(await lastReleaseBuild(), 'discovery/core')
  const files = ['core.ts', 'state/state.ts', 'election/election.ts', 'state/messages.ts', 'state/parse-message.ts']
  const modules = await Promise.all(files.map((file) => import(pathToFileURL(join(folder, file)).href)))
  return Object.assign({}, ...modules) as OlderCore
}
