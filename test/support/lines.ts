// Lines of the command that many tests wait for. Rewording one changes only this file.

/** `up` has joined its mesh. */
export const ROOT_IS_UP = 'is up'

/** `up` accepts actors of other members. */
export const ROOT_HOSTS_ACTORS = 'starts actors for other members'

/** `deploy` has put the release on a host. */
export const HOST_RUNS_RELEASE = 'now runs'

/** `watch --web` has printed the dashboard's address. */
export const DASHBOARD_ADDRESS = '#token='

/** `deploy` begins to change a host. The version and the host follow. */
export const DEPLOYING_VERSION = 'deploying version'

/** `deploy` waits out the trial of a release that is ready. */
export const TRIAL_HAS_BEGUN = 'on trial for'

/** `deploy` could not tell a host the verdict. */
export const HOST_MISSED_VERDICT = 'has not learnt that the trial has passed'

/** `deploy --rollback` returns to a release that is not known to be good. */
export const RELEASE_GETS_NEW_TRIAL = 'has not passed its trial, so it gets another'

/** A command finds a deployment on none of the hosts that answer. */
export const NO_HOST_HAS_DEPLOYMENT = 'no host that is up has a deployment'

/** A command reaches no member of its mesh. */
export const MESH_IS_UNREACHABLE = 'cannot be reached from here'
