import { failAfter } from '../../index.ts'
import { EXIT } from '../exit-code.ts'
import { CommandError } from '../command-error.ts'
import { DRAIN_WAIT_MS } from '../mesh/act-timeouts.ts'
import { withMesh } from '../mesh/with-mesh.ts'
import { showRef } from '../output/text.ts'
import type { EndReport } from './end.ts'
import type { ControlOptions } from '../declare/control.ts'

/** Drains an actor, which then stops. The mesh events record the operator. Returns the exit code. */
export async function drain(given: string, options: ControlOptions['drain']): Promise<number> {
  const { reason, within, timeout = DRAIN_WAIT_MS } = options
  return await withMesh(options, async (meshView, output) => {
    const member = meshView.member(given)
    const { name, id } = member
    const how = { ...(reason === undefined ? {} : { reason }), ...(within === undefined ? {} : { drainMs: within }) }
    const { complete } = await failAfter(timeout, async () => await meshView.observer.drain(member, how))
    if (!complete) {
      const message = `${showRef(member)} is stopping, but not all calls had finished or been confirmed (its log says which): --within gives them more time`
      throw new CommandError('DRAIN_INCOMPLETE', EXIT.timeOver, message, { actor: { name, id } })
    }
    if (output.json) await output.document({ name, id, act: 'drain', reason: reason ?? null } satisfies EndReport)
    else await output.line(`${showRef(member)} has finished its calls and is stopping`)
  })
}
