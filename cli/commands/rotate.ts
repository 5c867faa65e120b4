import { type Confirmations, type RotateResult, rotateSecret } from '../../admin.ts'
import { describeOutdated } from '../../discovery/admission/follow-mount.ts'
import { givenSecretFile } from '../../discovery/admission/secret-file.ts'
import { checkConfirmed } from '../kit/mesh/check-confirmed.ts'
import { chooseMesh } from '../kit/mesh/choose-mesh.ts'
import { joinKnown } from '../kit/mesh/join-known.ts'
import { openOutput } from '../kit/output/output.ts'
import { visible } from '../kit/output/text.ts'
import type { MembershipOptions } from '../declare/membership.ts'

/** The output of `rotate --json`. */
export interface RotateReport extends Pick<Confirmations, 'confirmed' | 'unconfirmed'> {
  readonly mesh: string
  /** How often the secret of the mesh has changed. */
  readonly epoch: number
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
  await checkConfirmed(mesh, report, output)
}

/** Rotates the secret. This process must have joined the mesh as a root. */
export async function rotateHere(mesh: string, overlapMs: number | undefined): Promise<RotateReport> {
  return reportOf(mesh, await rotateSecret(overlapMs === undefined ? {} : { overlapMs }))
}

export function reportOf(mesh: string, { epoch, confirmed, unconfirmed, until }: RotateResult): RotateReport {
  return { mesh, epoch, confirmed, unconfirmed, until: new Date(until).toISOString() }
}

export function drawRotation({ mesh, epoch, confirmed, unconfirmed, until }: RotateReport): string[] {
  const lines = [
    `mesh '${mesh}' has a new secret (change ${epoch}); the former one opens connections until ${until}`,
    `confirmed by: ${confirmed.map(visible).join(', ') || 'no root'}`,
  ]
  if (unconfirmed.length > 0) lines.push(`not yet by: ${unconfirmed.map(visible).join(', ')}`)
  lines.push('earlier invitations are no longer valid')
  const file = givenSecretFile()
  if (file !== undefined) lines.push(describeOutdated(file))
  return lines
}
