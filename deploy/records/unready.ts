import * as shape from '../../node/input/shapes.ts'

/** A deployment that has not served on a host since its root started. */
export interface Unready {
  /** Absent while the host asks its peers what it should run. */
  readonly name?: string | undefined
  /**
   * `starting`: the first attempt has not ended. `failing`: it has failed, and another host serves the deployment.
   * `down`: it has failed, and a restart of this host is not likely to help.
   */
  readonly state: 'starting' | 'failing' | 'down'
  readonly problem?: string | undefined
}

/** A deployment that is down on all hosts must not keep this one from counting as ready. */
export function blocksReadiness({ state }: Unready): boolean {
  return state !== 'down'
}

export const UNREADY = shape.list(
  shape.object({
    name: shape.optional(shape.string),
    state: shape.oneOf('starting', 'failing', 'down'),
    problem: shape.optional(shape.string),
  }),
)
