// The fields that deployments add to the dashboard's JSON. The page uses this file, so it imports no Node code.
import type { Ref, Tone, Update } from '../kit/routes/messages.ts'

export interface DeployUpdate extends Partial<Update> {
  /** Null if no root accepts code. */
  deployments?: Deployments | null
}

interface Deployments {
  readonly cards: readonly DeploymentCard[]
  /** A sentence for each host that has not answered. */
  readonly gaps: readonly string[]
}

export interface DeploymentCard {
  readonly name: string
  /** Its rollout and its `--keep` rule. */
  readonly notes: readonly { readonly text: string; readonly tone: Tone }[]
  /** The hosts that serve the latest release, and all but the spares. */
  readonly current: number
  readonly total: number
  readonly hosts: readonly DeploymentOnHost[]
}

/** A field is null if the host has not told it. */
export interface DeploymentOnHost {
  readonly host: Ref
  readonly state: string
  readonly tone: Tone
  readonly version: string | null
  readonly previous: string | null
  /** The actor's peer id, while it runs. */
  readonly actor: string | null
  readonly at: number | null
  readonly by: string | null
  readonly restarts: number
  readonly problem: string | null
}
