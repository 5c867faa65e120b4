import * as shape from '../../node/input/shapes.ts'

/** One instance, as its host reports it. */
export interface InstanceStatus {
  readonly state: 'starting' | 'running' | 'unhealthy' | 'restarting'
  readonly restarts: number
  /** Why it is unhealthy now, and whether its restart is held back. */
  readonly problem?: string | undefined
}

export const INSTANCE_STATUS = shape.object({
  state: shape.oneOf('starting', 'running', 'unhealthy', 'restarting'),
  restarts: shape.count,
  problem: shape.optional(shape.string),
})
