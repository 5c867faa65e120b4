// Measures a pool whose workers are on another host.
import { serve } from '../driver.ts'
import { TwoHosts } from '../network/two-hosts.ts'

await using hosts = new TwoHosts({ roundTripMs: 40 })
await hosts.start(['root'], undefined)
await serve(
  async (command) => {
    if (command.type !== 'pool') throw new Error(`a pool does not measure '${command.type}'`)
    return await hosts.measure('root', 'pool', command.windowMs)
  },
  new Promise(() => {}),
)
