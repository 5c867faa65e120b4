import { describe, expect, test } from 'vitest'
import { currentActor, openNursery } from '../../../index.ts'
import { startNetwork } from '../../../node/network/network.ts'
import { openIdentity } from '../../../node/network/security/identity.ts'
import {
  ACCEPTED,
  END,
  REFUSED,
  RESUME,
  SPAWN,
  SPAWN_PROTOCOL,
  TOLD,
} from '../../../nursery/placement/spawn-protocol.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { FrameStream } from '../../../rpc/wire/frame-stream.ts'
import { libp2pWire } from '../../../rpc/wire/wire.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { placed, whereAmI } from '../fixtures/placed.ts'
import { number, open, order, useRawOwner } from './support/raw-owner.ts'

useRuntimeDir()
expectNothingLeft()
useRawOwner()

describe('a host', () => {
  // Security: Take over another owner's actor
  test('lets no peer resume the placement of another owner', async () => {
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('walter', { modules: [placed], on: 'alpha' })
      const { frames, stream } = await open()
      stream.send([RESUME, number(), 0])
      await eventually('it is refused', () => frames.length > 0)
      expect(frames[0]?.slice(0, 2)).toEqual([REFUSED, 'unknown'])
      // the number itself helps nobody else: it is tried for one that this raw peer does own, by another raw peer
      const own = await open()
      const placement = number()
      own.stream.send([SPAWN, placement, order])
      await eventually('it is up', () => own.frames.some((frame) => frame[0] === TOLD))
      const other = await startNetwork({ identity: await openIdentity(), secret: currentRuntime().options.secrets })
      const connection = await other.connect(currentActor().id, currentActor().addresses)
      const heard: unknown[][] = []
      const thief = new FrameStream(libp2pWire(await connection.newStream(SPAWN_PROTOCOL)), {
        onFrame: (frame) => void heard.push(frame as unknown[]),
        onClose: () => {},
      })
      thief.send([RESUME, placement, 0])
      await eventually('it is refused', () => heard.length > 0)
      expect(heard[0]?.slice(0, 2)).toEqual([REFUSED, 'unknown'])
      await other.stop()
      own.stream.send([END, 'raw', 'enough'])
      await eventually('it has ended', () => own.frames.some((frame) => frame[0] === TOLD && isExit(frame[2])))
      own.stream.close()
      expect((await portal.run(whereAmI)).name).toBe('walter')
      nursery.cancel()
    })
  })

  test('leaves nothing behind when the stream is cut during a start', async () => {
    for (const wait of [false, true]) {
      const { frames, stream } = await open()
      stream.send([SPAWN, number(), order])
      if (wait) await eventually('it is accepted', () => frames.some((frame) => frame[0] === ACCEPTED))
      stream.abort(new Error('the test cuts it'))
    }
    await eventually('nothing runs', () => currentRuntime().nurseries().length === 0)
  })
})

function isExit(event: unknown): boolean {
  return (event as { type?: unknown }).type === 'exited'
}
