import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { getArbiter, joinMesh } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { actors, whoAmI } from '../../nursery/fixtures/actors.ts'

const runtimeDir = useRuntimeDir()
expectNothingLeft()

describe('programs of one mesh name', () => {
  test('keep their identity over restarts when asked to', async () => {
    const ids: string[] = []
    for (let i = 0; i < 2; i++) {
      await using mesh = await joinMesh({ mesh: 'test', name: 'keeper', identity: 'kept' })
      ids.push(mesh.actor.id)
    }
    expect(ids[0]).toBe(ids[1])
    await using other = await joinMesh({ mesh: 'test', name: 'other', identity: 'kept' })
    expect(other.actor.id).not.toBe(ids[0])
  })

  test('a mesh without a name leaves nothing on disk', async () => {
    await using _mesh = await joinMesh()
    expect(existsSync(join(runtimeDir.path, `greenroom-${process.getuid?.()}`))).toBe(false)
  })
})

describe('looking up', () => {
  test('a lone root is the arbiter of a term from the clock', async () => {
    const startedAt = Date.now()
    await using mesh = await joinMesh({ modules: [actors] })
    const { portal, term } = await getArbiter()
    expect(portal.id).toBe(mesh.actor.id)
    expect(term).toBeGreaterThanOrEqual(startedAt)
    expect((await portal.run(whoAmI)).pid).toBe(process.pid)
  })
})
