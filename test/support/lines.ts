// Lines of the command that many tests wait for. Rewording one changes only this file.

/** `up` has joined its mesh. Released builds print it too. */
export const ROOT_IS_UP = 'is up'

/** `up` accepts actors of other members. */
export const ROOT_HOSTS_ACTORS = 'starts actors for other members'

/** `deploy` has put the release on a host. */
export const HOST_RUNS_RELEASE = 'now runs'

/** `watch --web` has printed the dashboard's address. */
export const DASHBOARD_ADDRESS = '#token='
