import { Socket } from 'node:net'
import { expect, test, vi } from 'vitest'
import { invite, joinMesh } from '../../../index.ts'
import { acceptInvitation } from '../../../admin.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { makeRuntimeDir, useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

/** Makes this process one of that system, in which every dial fails with that code. */
function failDials(platform: NodeJS.Platform, code: string): Disposable {
  const spies = new DisposableStack()
  spies.use(vi.spyOn(process, 'platform', 'get').mockReturnValue(platform))
  spies.use(
    vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket) {
      process.nextTick(() => this.destroy(Object.assign(new Error('connect failed'), { code })))
      return this
    }),
  )
  return spies
}

async function newInvitation(): Promise<string> {
  using _otherMachine = makeRuntimeDir()
  await using root = await joinMesh({ mesh: 'studio', listen: ['127.0.0.1:0'] })
  const address = root.actor.addresses.find((one) => one.startsWith('/ip4/'))!
  return await invite('studio', { addresses: [address, address.replace('/p2p/', '/ws/p2p/')] })
}

test.each([
  ['darwin', 'EHOSTUNREACH', true],
  ['darwin', 'ECONNREFUSED', false],
  ['linux', 'EHOSTUNREACH', false],
] as const)('on %s, a join that fails with %s names Local Network: %s', async (platform, code, isNamed) => {
  const invitation = await newInvitation()
  await using mesh = await joinMesh({ mesh: 'other' })
  using _dials = failDials(platform, code)
  for (const join of [() => acceptInvitation(invitation), () => mesh.connect('127.0.0.1:4001')]) {
    const error = await failureOf(join())
    expect(error).toMatchObject({ code: 'MESH_UNREACHABLE' })
    expect(String(error).includes('Local Network')).toBe(isNamed)
  }
})
