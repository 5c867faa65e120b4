import { rotateSecret } from '../../index.ts'
import { checkConfirmed } from '../mesh/check-confirmed.ts'
import { chooseMesh } from '../mesh/choose-mesh.ts'
import { joinKnown } from '../mesh/join-known.ts'
import { openOutput } from '../output/output.ts'
import { visible } from '../output/text.ts'
import type { MembershipOptions } from '../declare/membership.ts'

/** The output of `rotate --json`. */
export interface RotateReport {
  readonly mesh: string
  /** How often the secret of the mesh has changed. */
  readonly epoch: number
  /** Roots that confirmed the new secret. The `untold` ones get it later, from peers or a join endpoint. */
  readonly told: readonly string[]
  readonly untold: readonly string[]
  /** When the old secret expires. */
  readonly until: string
}

/** Changes the secret of a live mesh. */
export async function rotate(options: MembershipOptions['rotate']): Promise<void> {
  const mesh = chooseMesh(options)
  const output = openOutput(options.json === true)
  await using _joined = await joinKnown(mesh)
  const report = await rotateHere(mesh, options.overlap)
  if (output.json) await output.document(report)
  else for (const line of drawRotation(report)) await output.line(line)
  await checkConfirmed(mesh, { confirmed: report.told, unconfirmed: report.untold }, output)
}

/** Rotates the secret. This process must have joined the mesh as a root. */
export async function rotateHere(mesh: string, overlapMs: number | undefined): Promise<RotateReport> {
  const { epoch, confirmed, unconfirmed, until } = await rotateSecret(overlapMs === undefined ? {} : { overlapMs })
  return { mesh, epoch, told: confirmed, untold: unconfirmed, until: new Date(until).toISOString() }
}

export function drawRotation({ mesh, epoch, told, untold, until }: RotateReport): string[] {
  const lines = [
    `mesh '${mesh}' has a new secret (change ${epoch}); the former one opens connections until ${until}`,
    `told: ${told.map(visible).join(', ') || 'no root'}`,
  ]
  if (untold.length > 0) lines.push(`not yet: ${untold.map(visible).join(', ')}`)
  lines.push('invitations that were made before are worth nothing now')
  return lines
}
