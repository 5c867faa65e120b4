import { readEnv } from '../../node/input/environment.ts'

/**
 * A host sets this for a release that must fit the stored runs and states. It holds the time until which a replica that starts is part of that
 * start. Children inherit it, and one that restarts later must not refuse to run.
 */
export const TRIAL_VARIABLE = 'GREENROOM_TRIAL_UNTIL'

export function isOnTrial(): boolean {
  return Date.now() < Number(readEnv(TRIAL_VARIABLE))
}
