// Members of this build and of a release, which serve the same kind to pages.
import { join } from 'node:path'
import { expect } from 'vitest'
import { groupMembers, waitForActor } from '../../../index.ts'
import { named } from '../../../web/index.ts'
import { startProgram } from '../../support/program.ts'
import { type Release, releasedFixture } from '../../support/released.ts'
import type { enter } from './fixtures/mixed-rooms.ts'
import { openService, patiently } from './support.ts'

const FIXTURE = new URL('fixtures/mixed-rooms.ts', import.meta.url)
export const CAN = ['call hall#*', 'call door#*']
export const TOO_OLD = 'old is too old to serve users'
export const enterHall = named<typeof enter>('hall#enter')

export const openSite = () =>
  openService({ act: async (body) => await body() }, { authenticate: () => ({ user: 'ada', can: CAN }) })

/** Starts the member `old` of a release, or `new` of this build. */
export async function startMember(folder: string, release?: Release): Promise<AsyncDisposable> {
  const name = release === undefined ? 'new' : 'old'
  const file = release === undefined ? FIXTURE : await releasedFixture(FIXTURE, release)
  const member = await startProgram(file, {
    args: [name, `sqlite:${join(folder, 'halls.db')}`],
    fromModules: true,
  })
  await member.waitForLine('serving', 30_000)
  await waitForActor(name)
  return {
    async [Symbol.asyncDispose]() {
      member.kill('SIGTERM')
      await member.waitForExit()
    },
  }
}

export const untilMembers = (count: number) =>
  expect.poll(() => groupMembers('entity:hall'), patiently).toHaveLength(count)
