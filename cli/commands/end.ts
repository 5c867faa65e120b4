import { failAfter } from '../../index.ts'
import { type MeshCommandOptions, withMesh } from '../mesh/with-mesh.ts'
import { showRef } from '../output/text.ts'

/** Default milliseconds to wait for the actor's exit. Longer than the shutdown escalation. */
export const END_MS = 15_000

/** An actor that was ended, as `cancel`, `drain` and `kill` print it with `--json`. */
export interface EndReport {
  readonly name: string
  readonly id: string
  readonly act: 'cancel' | 'drain' | 'kill'
  readonly reason: string | null
}

export interface EndOptions extends MeshCommandOptions {
  readonly reason?: string
}

/** Cancels or kills an actor. The mesh events record the operator. Returns the exit code. */
export async function end(act: 'cancel' | 'kill', given: string, options: EndOptions): Promise<number> {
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
