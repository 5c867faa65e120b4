import { deepStrictEqual } from 'node:assert'
import { expect, test } from 'vitest'
import { type ActorOptions, joinMesh } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { refuse, state } from '../../nursery/fixtures/mirror.ts'
import { withChild } from './support/mirror-child.ts'

expectNothingLeft()

test('an error keeps its exact message, and the codes that its class provides', async () => {
  const message = `\ufeff${'column '.repeat(20)}`
  await using _mesh = await joinMesh()
  await withChild(async (portal) => {
    await expect(portal.run(refuse, message)).rejects.toMatchObject({
      cause: { message, code: 'E_REFUSED', status: 403 },
    })
  })
})

test.each<ActorOptions>([{ startMethod: 'process' }, { startMethod: 'thread' }, { restart: 'transient' }])(
  'the statespace arrives as it was given, with %o',
  async (options) => {
    const given = [new URL('https://example.org/a?b'), Buffer.from('key'), new Uint8Array(2)]
    await using _mesh = await joinMesh()
    await withChild(async (portal) => deepStrictEqual(await portal.run(state), given), {
      ...options,
      statespace: { value: given },
    })
  },
)
