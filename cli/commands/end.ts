import { failAfter } from '../../index.ts'
import { DRAIN_WAIT_MS, END_MS } from '../mesh/act-timeouts.ts'
import { withMesh } from '../mesh/with-mesh.ts'
import { showRef } from '../output/text.ts'
import type { ControlOptions } from '../declare/control.ts'
import { CommandError, EXIT } from '../command-error.ts'

/** An actor that was ended, as `cancel`, `drain` and `kill` print it with `--json`. */
export interface EndReport {
  readonly name: string
  readonly id: string
  readonly act: 'cancel' | 'drain' | 'kill'
  readonly reason: string | null
}

export async function cancel(given: string, options: ControlOptions['cancel']): Promise<number> {
  return await end('cancel', given, options)
}

export async function kill(given: string, options: ControlOptions['kill']): Promise<number> {
  return await end('kill', given, options)
}

/** The mesh events record the operator. Returns the exit code. */
async function end(act: 'cancel' | 'kill', given: string, options: ControlOptions['cancel' | 'kill']): Promise<number> {
  const { reason, timeout = END_MS } = options
  return await withMesh(options, async (meshView, output) => {
    const member = meshView.member(given)
    const { name, id } = member
    const why = reason === undefined ? {} : { reason }
    await failAfter(timeout, async () => await meshView.observer[act](member, why))
    if (output.json) await output.document({ name, id, act, reason: reason ?? null } satisfies EndReport)
    else await output.line(`${showRef({ name, id })} ${act === 'kill' ? 'was killed' : 'was asked to end'}`)
  })
}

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
