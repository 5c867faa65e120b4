// Calls one actor in turns as a guest, through a gateway in a third process, and directly as a member.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { invite, observeMesh, openNursery, type Portal, run } from '../../index.ts'
import { serve } from '../driver.ts'
import { echo, replica } from '../service/replica.ts'
import { ARGUMENT } from '../subject.ts'
import { compareRates } from '../timing/load.ts'

const directory = mkdtempSync(join(tmpdir(), 'greenroom-bench-'))
Object.assign(process.env, { XDG_RUNTIME_DIR: directory, XDG_STATE_HOME: directory })
process.on('exit', () => rmSync(directory, { recursive: true, force: true }))

await run(
  () =>
    openNursery(async (nursery) => {
      await measure(await nursery.startActor('callee', { modules: [replica] }))
      nursery.cancel()
    }),
  { mesh: 'bench' },
)

async function measure(direct: Portal): Promise<void> {
  const gateway = fork(new URL('gateway-root.ts', import.meta.url))
  const exited = once(gateway, 'exit')
  const died = exited.then(() => Promise.reject(new Error('the gateway has exited')))
  try {
    await Promise.race([once(gateway, 'message'), died])
    await using guest = await observeMesh({ join: await invite('bench', { can: 'call replica#echo' }) })
    const forwarded = guest.portal((await guest.members())[0]!)
    await serve(async (command) => {
      if (command.type !== 'calls') throw new Error('this pair measures only calls')
      return await compareRates(
        command.inFlight,
        command.windowMs,
        () => forwarded.run(echo, ARGUMENT),
        () => direct.run(echo, ARGUMENT),
      )
    }, died)
  } finally {
    if (gateway.connected) gateway.disconnect()
    await exited
  }
}
