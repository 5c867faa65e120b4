import { SLOW_CODE } from '../../node/actor/log.ts'

/**
 * Matches a stderr, as text or as lines, that has nothing but warnings of slowness: `expect(stderr).toEqual(QUIET)`.
 * A test whose subject is a timely stop expects an empty one instead.
 */
export const QUIET = {
  asymmetricMatch(stderr: string | readonly string[]): boolean {
    const lines = typeof stderr === 'string' ? stderr.split('\n') : stderr
    return lines.every((line) => line === '' || line.endsWith(SLOW_CODE))
  },
}
