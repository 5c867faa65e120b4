/** The files that `npm run test:long` runs and `npm test` leaves out. Each feature keeps a test outside this list. */
export const LONG_TESTS = ['test/package/*.test.ts']
