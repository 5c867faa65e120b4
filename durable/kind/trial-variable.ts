import { readEnv } from '../../node/input/environment.ts'

/**
 * A host sets this for a release that must fit the stored runs and states. A replica that starts before the time in it
 * is *on trial*, and checks them. The time limit is for children, which inherit the variable: a later restart must not fail.
 */
export const TRIAL_VARIABLE = 'GREENROOM_TRIAL_UNTIL'

export function isOnTrial(): boolean {
  return Date.now() < Number(readEnv(TRIAL_VARIABLE))
}
