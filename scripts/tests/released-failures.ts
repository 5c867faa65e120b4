// The tests of the last release that this build is known to fail. They are left out, because a test that fails halfway
// leaves work behind, which fails the next ones too.

/** By the reason: a part of each test's full name, as in `suite > title`, or the path of a whole file. */
type Failures = Readonly<Record<string, readonly string[]>>

/** The changelog lists each of these, and docs/operations/upgrading.md has the step if a program needs one. */
const CHANGED_BEHAVIOUR: Failures = {
  'The former names `host`, `gate`, `office` and `timeout` are gone.': [
    'of a host moves its actors under',
    "of a pool's worker or its host replaces the worker",
    'an observer that names the mesh connects from outside',
    'serves a module in an actor that is restarted until the scope is cancelled',
    'serves a module in one child of the arbiter at a time during a handover',
    'fails with NO_MEMBER if nobody serves its kind',
  ],
  'A member below the floor is refused.': ['test/rpc/caller/blocked-caller.cluster.test.ts'],
  'A claim waits for a majority of the electors, and the warnings of a second holder are gone.': [
    'waits out the old leases although its seed refuses',
    'waits once its machine has met another, and warns of its claim',
    'warns while it is at work, when its root loses exactly half',
    'moves to the majority, and the caller that is cut off warns with both counts',
    'warns where more callers than that are split',
    'warns when it begins in a root that has lost most others',
  ],
  'The roots of one machine have one elector.': ['test/nursery/mesh/inspect.cluster.test.ts'],
  'A call closes its streams however it ends.': ['refuses every kind of work behind a stuck task'],
  "An instance with methods is refused, and so is a step's copy of one.": [
    ...['symbols', 'a socket', 'streams', 'getters', 'collections', 'shared memory', 'a response'].map(
      (part) => `a result with ${part} is safe to await, log, spread, stringify and send`,
    ),
    'what a call can send keeps its stored form',
    'an error leaves with only the JSON of a model in an item with methods',
    'another run can get models, dates, bytes, URLs and errors',
  ],
  'A `SuppressedError` shows its cause first.': ['shows both errors of a SuppressedError'],
  'More streams may be open to one actor.': ['refuses streams above MAX_STREAMS_PER_PEER'],
  'Any argument of `next` refuses the call.': ['goes on after next({})', 'goes on after next("OK")'],
  'Pages get only marked errors.': ['a showError that returns undefined treats', 'a showError that is left out treats'],
  'An `onExit` handler that is cut off fails its nursery.': [
    'a hanging onExit handler does not keep an actor from ending',
  ],
  "A retry that changes the arguments of an entity's call makes its run stuck.": [
    'a later attempt that passes another value',
  ],
  'A deadline around an operation, or a plain timer that wins a race, makes a run stuck.': [
    'around an operation gets a warning',
    'waits for a running step that has lost to a timer',
  ],
  "A timestamp as a timer's delay, and an ambiguous schedule, are refused.": [
    'warns once of a timestamp as its delay',
    '"0 0 12 ? * 2"} is accepted',
    '"EST"} is accepted',
    '"Etc/GMT+5"} is accepted',
  ],
}

/** No program sees these. */
const CHANGED_INTERNALS: Failures = {
  'Streams and contexts use the lane, so there is no libp2p stream of theirs to reset.': [
    'a large stream item',
    'a value to a context',
    'a value from a context',
  ].map((data) => `with ${data} in transit > ends with ActorDied and a true mayHaveRun after a stream`),
  'The built-in `entityWaits` served only peers below the floor.': [
    'the keys that an entity is calling need the right',
  ],
  'Old rows of queues are migrated once, instead of fenced and completed at each read.': [
    'leaves only its busy tenants closed',
    'has queued is never older than its start',
    'readRun completes a row with no optional field',
  ],
}

export const KNOWN_FAILURES: readonly string[] = Object.values({ ...CHANGED_BEHAVIOUR, ...CHANGED_INTERNALS }).flat()
