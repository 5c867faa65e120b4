import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { invite, StoreFailed } from '../../index.ts'
import { openTestMesh } from '../../testing/index.ts'
import { failureOf } from '../support/failure-of.ts'
import { faults } from './faulty-store.ts'
import { add, boxes } from './support.ts'

test("a guest's program learns that the store has failed, but not where it is", async () => {
  const store = new URL('faulty-store.ts', import.meta.url).href
  await using mesh = await openTestMesh({ mesh: 'depot', store, gateway: '127.0.0.1:0' })
  await mesh.startActor('replica', { modules: [boxes] })
  const guest = await mesh.startActor('guest', { join: await mesh.act(() => invite('depot', { can: 'call box#*' })) })
  using _ = faults(() => Promise.reject(new StoreFailed('db.internal refuses the password')))
  const error = await failureOf(guest.act(() => boxes.get('a').run(add, 1)))
  expect(error).toMatchObject({ code: 'STORE_FAILED' })
  expect(inspect(error, { depth: 9 })).not.toContain('db.internal')
})
