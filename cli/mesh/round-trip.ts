import type { Portal } from '../../index.ts'

/** The round-trip time in milliseconds, rounded to a microsecond. */
export async function roundTrip(portal: Portal): Promise<number> {
  return Math.round((await portal.ping()) * 1_000) / 1_000
}
