import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { cancelScope } from '../../index.ts'
import { type CallingNetwork, startNetwork } from '../../node/network/network.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import { openClient } from '../../rpc/open-client.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'

const secret = new Uint8Array(randomBytes(32))
const listening = (identity: Identity): Promise<CallingNetwork> =>
  startNetwork({ identity, secret, listen: ['/ip4/127.0.0.1/tcp/0'], gossips: false })

test('a client that fails to open stops its node', async () => {
  expectNothingLeft()
  const failure = new Error('no protocol can be registered')
  const broken = async (identity: Identity): Promise<CallingNetwork> => ({
    ...(await listening(identity)),
    handle: () => Promise.reject(failure),
  })
  await expect(openClient('broken', broken)).rejects.toBe(failure)
})

test('a client outlives the scope that opened it, and closes in a cancelled scope', async () => {
  expectNothingLeft()
  await using server = await openClient('server', listening, { serves: true })
  const opened = Promise.withResolvers<Awaited<ReturnType<typeof openClient>>>()
  await cancelScope(async (scope) => {
    scope.cancel('the opener has gone')
    opened.resolve(await openClient('client', listening))
  })
  const client = await opened.promise
  expect(await client.rpc.portal(server.target()).describe()).toEqual([])
  await cancelScope(async (scope) => {
    scope.cancel('the closer has gone')
    await client.close()
  })
  expect(client.scope.cancelled).toBe(true)
  expect(client.network.connections()).toEqual([])
})
