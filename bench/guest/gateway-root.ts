// The gateway of guest.ts, in a process of its own.
import { once } from 'node:events'
import { run, waitForActor } from '../../index.ts'

const disconnected = once(process, 'disconnect')

await run(
  async () => {
    await waitForActor('callee')
    process.send!('ready')
    await disconnected
  },
  { mesh: 'bench', name: 'gateway', gateway: '127.0.0.1:0' },
)
