// The tests of the last release that this build is known to fail. They are left out, because a test that fails halfway
// leaves work behind, which fails the next ones too.

/**
 * By the reason: a part of each test's full name, or the path of a whole file. Each corrected result is listed for users
 * in docs/operations/upgrading.md.
 */
export const KNOWN_FAILURES: Readonly<Record<string, readonly string[]>> = {
  'An `onExit` handler that is cut off fails its nursery.': [
    'a hanging onExit handler does not keep an actor from ending',
  ],
  'The former name `host` is `hostingRoot`.': [
    'of a host moves its actors under',
    "of a pool's worker or its host replaces the worker",
  ],
}
