// The tests of earlier releases that this build is known to fail. They are left out, because a test that fails halfway
// leaves work behind, which fails the next ones too.
import type { Release } from '../../test/support/released.ts'

interface KnownFailure {
  /** The newest release that has the test in this form. */
  readonly until: Release
  /** A part of the test's full name, or the path of a whole file. */
  readonly test: string
}

/** By the reason. Each corrected result is listed for users in docs/operations/upgrading.md, or in its archive. */
export const KNOWN_FAILURES: Readonly<Record<string, readonly KnownFailure[]>> = {
  'A term has 13 digits.': [
    { until: '0.6.0', test: 'serves a module in an actor that is restarted until the scope is cancelled' },
    { until: '0.6.0', test: 'is its own arbiter, and can be called through that portal' },
    { until: '0.6.0', test: 'names the root of a tree with children' },
    { until: '0.6.0', test: 'is granted at once in a mesh of one, and released when its block ends' },
  ],
  'A cancelled next() leaves its stream open.': [
    { until: '0.6.0', test: 'an error or a cancel ends all sources first' },
    { until: '0.6.0', test: 'cancelling a reader in an inner scope ends the stream' },
  ],
  "A stream's producer does not see the caller's deadline.": [
    { until: '0.6.0', test: 'a deadline shrinks from actor to actor along a stream' },
  ],
  'A send to a function that has returned throws STREAM_CLOSED.': [
    { until: '0.6.0', test: 'sending to a function that has returned is an error' },
  ],
  'sleep(Infinity) waits.': [{ until: '0.6.0', test: 'sleep refuses anything but a number' }],
  'An error that a cancel has caused counts as that cancel.': [
    { until: '0.7.0', test: 'rejects an error that only mentions the reason' },
  ],
  'The signal of a block that has succeeded never aborts.': [
    { until: '0.7.0', test: 'its streams, contexts, sleeps and signal have no deadline' },
    { until: '0.7.0', test: 'has no deadline, and is cancelled with its actor' },
  ],
  'A call with graceMs: 0 outlives its nursery without a warning.': [
    { until: '0.7.0', test: 'test/nursery/blocks/laws.process.test.ts' },
    { until: '0.7.0', test: 'test/nursery/blocks/laws.cluster.test.ts' },
  ],
  "The test expects a warning's wording.": [
    { until: '0.7.0', test: 'warns when it begins in a root that has lost most others' },
  ],
  'The test uses names that are not public.': [
    { until: '0.6.0', test: 'test/rpc/callee/broadcast-relay.test.ts' },
    { until: '0.6.0', test: 'test/rpc/caller/reconnect.process.test.ts' },
    { until: '0.6.0', test: 'test/rpc/streams/large-values.process.test.ts' },
    { until: '0.6.0', test: 'test/rpc/streams/stream-arguments.process.test.ts' },
    { until: '0.7.0', test: 'test/rpc/caller/deferred-stream.test.ts' },
  ],
}
