import { expect, test } from 'vitest'
import { PLANS_GROUP } from '../../../discovery/records/plans-group.ts'
import { joinMesh } from '../../../index.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { startInProcess } from '../support/greenroom.ts'

useRuntimeDir()

test.each([['actors'], ['members'], ['describe', 'alpha']])(
  "%s does not print a host's digest of plans",
  async (...args) => {
    await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', groups: ['shop', `${PLANS_GROUP}1f`] })
    const command = startInProcess(...args, '--mesh', 'studio')
    await command.waitForExit()
    expect(command.stdout.join()).toContain('shop')
    expect(command.stdout.join()).not.toContain(PLANS_GROUP)
  },
)
