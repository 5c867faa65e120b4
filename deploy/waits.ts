// The waits of deployments that greenroom's own tests can shorten. Pass each through `scaled` where it meets a clock.
// A timeout that bounds real work, such as a start or a request, stays beside its code: a busy machine needs all of it.
import { readEnv } from '../node/input/environment.ts'

// Rollouts

/** Default `--trial`. @limit Option */
export const DEPLOYED_TRIAL_MS = 10_000
/** Time between two questions of a command to a host whose release is on trial. @limit Internal */
export const TRIAL_POLL_MS = 500
/** A rollout counts as interrupted when a host has not heard from its command for this long. @limit Internal */
export const TRIAL_LEASE_MS = 30_000

// Starting and stopping an instance

/** A deployed instance that cannot say when it is ready must live this long before it takes over. @limit Internal */
// A port in use or a missing variable shows within this time, but not during the import.
export const SETTLE_MS = 1_000
/** A deployed file that is ready has this long to serve a workflow that has open runs, as from a child. @limit Internal */
export const LATE_WORKFLOW_MS = 5_000
/** Default `--drain`. @limit Option */
export const DEPLOYED_DRAIN_MS = 30_000
/** In a drain, an HTTP connection without a request is closed after this much silence. @limit Internal */
// Closing races with the client's next request. This is the time for which Node's servers promise to keep a connection.
export const DRAIN_IDLE_MS = 5_000
/** A deployed folder has its `--drain` from SIGTERM to SIGKILL, and at least this long. @limit Internal */
export const SCRIPT_GRACE_MS = 10_000

/** If the successor of an instance over `--memory` does not start, the next one is tried after this long. @limit Internal */
export const REPLACE_RETRY_MS = 30_000

// Health

/** Time between two checks of a running instance. @limit Internal */
export const HEALTH_INTERVAL_MS = 2_000
/** An instance is unhealthy when it has failed all checks for this long, and at least two. @limit Internal */
export const UNHEALTHY_AFTER_MS = 3_500
/** At the end of a trial, an instance must pass a check within this time. @limit Internal */
export const HEALTH_CONFIRM_MS = 24_000
/** An instance whose event loop runs must fail `--health` for this long before a restart. @limit Internal */
// Other instances take up to 14 s to show the same failure.
export const HEALTH_PATIENCE_MS = 16_000
/**
 * Another instance must be healthy for this long before an unhealthy one counts as failing alone.
 * @limit Internal
 */
// Instances do not all reconnect at once after an outage.
export const HEALTH_RECOVERY_MS = 6_000
/**
 * When `--health` has hung everywhere for this long, one instance is restarted to see if that helps.
 * @limit Internal
 */
export const HEALTH_CANARY_MS = 60_000
/**
 * The first and the longest wait after a restart that left an instance unhealthy.
 * @limit Internal, with HEALTH_BACKOFF_MAX_MS
 */
export const HEALTH_BACKOFF_MS = 60_000
export const HEALTH_BACKOFF_MAX_MS = 1_800_000
/**
 * Before its restart, an unhealthy instance gets at most this long for its requests, and then for its calls.
 * @limit Internal
 */
// Its requests may never end, and new connections may be waiting.
export const UNHEALTHY_DRAIN_MS = 5_000

// Catching up and `--keep`

/**
 * A starting host waits this long for a newer release to arrive. It then runs the release that it has until the newer
 * one is there.
 * @limit Internal
 */
export const CATCH_UP_MS = 120_000
/**
 * The first and the longest delay before a host tries again to catch up.
 * @limit Internal, with CATCH_UP_RETRY_MAX_MS
 */
export const CATCH_UP_RETRY_MS = 1_000
export const CATCH_UP_RETRY_MAX_MS = 300_000
/**
 * With `--keep N`, a host is replaced once it has been gone this long. Each further candidate waits as long again.
 * @limit Internal
 */
export const REPLACE_AFTER_MS = 10_000
/** Time between two looks of a surplus host at those that should take over. @limit Internal */
export const RETIRE_POLL_MS = 2_000

// The proxy

/** Time between two looks of `proxy --follow` at the hosts. @limit Internal */
export const PROXY_POLL_MS = 2_000
/** `proxy --follow` drops a host that has been away this long, unless no other serves the domain. @limit Internal */
export const PROXY_PATIENCE_MS = 60_000
/** It postpones that drop until this long after the last outage of a site or loss of a host. @limit Internal */
export const PROXY_CALM_MS = 15_000
/** After this long away, it drops the host during an outage too. @limit Internal */
export const PROXY_MAX_PATIENCE_MS = 600_000
/** Time until `proxy --follow` offers Caddy again what it has refused, if no file has changed. @limit Internal */
export const PROXY_RETRY_MS = 30_000
/** How long a deploy waits for the proxies to report on its domains. It then says that they have not. @limit Internal */
export const PROXY_VERDICT_MS = 20_000
/** A proxy's report that is older than this no longer shows the state of its domains. @limit Internal */
export const PROXY_SILENT_MS = 30_000
/** A host forgets a proxy that has not reported for this long. @limit Internal */
export const PROXY_FORGOTTEN_MS = 3_600_000

/** Holds the factor for these waits. It is only for greenroom's own tests. */
export const WAIT_SCALE_VARIABLE = 'GREENROOM_TEST_WAIT_SCALE'

/** One of the waits above, as long as it lasts in this process. */
export function scaled(ms: number): number {
  return Math.round(ms * waitScale())
}

/** A measured time, for a pure policy that compares it with the waits above. */
export function unscaled(ms: number): number {
  return ms / waitScale()
}

/** @throws RangeError unless the variable is unset, or above 0 and at most 1 */
export function waitScale(): number {
  const given = readEnv(WAIT_SCALE_VARIABLE) ?? '1'
  const scale = Number(given)
  if (scale > 0 && scale <= 1) return scale
  throw new RangeError(
    `${WAIT_SCALE_VARIABLE} must be a number above 0 and at most 1, not '${given}'. Unset it outside greenroom's own tests.`,
  )
}
