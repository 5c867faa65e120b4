// Joins with the invitation in `GREENROOM_JOIN`, finds an actor, and reports when one call has returned. The library's
// URL is an argument.
import type * as Library from '../../index.ts'
import { monotonic } from '../mesh/messages.ts'
import { ARGUMENT } from '../subject.ts'

const [name = '', listen = '', library = ''] = process.argv.slice(2)
const { failAfter, run, waitForActor } = (await import(library)) as typeof Library

await run(
  async () => {
    const portal = await failAfter(20_000, async () => await waitForActor(name))
    await portal.call('bench-hosts#echo', ARGUMENT)
    process.send?.({ at: monotonic() })
  },
  { name: 'newcomer', listen: [listen], profile: 'lan' },
)
