import { RecordFiles } from '../records/record-files.ts'

/** Milliseconds for the deployments' processes to exit after their drain. A folder gets SIGKILL after ten seconds. */
const EXIT_MS = 15_000

/**
 * Milliseconds that a host's deployments may need after its root gets SIGTERM; 0 if it runs none. A deployment drains
 * its HTTP requests and then its calls, each for its `drainMs`.
 *
 * @param kept the mesh's folder of kept files
 */
export async function longestDrainMs(kept: string): Promise<number> {
  const files = new RecordFiles(kept)
  let longest = 0
  // A root starts no deployment whose folder or record it cannot read.
  for (const name of await files.names().catch(() => [])) {
    const record = await files.read(name).catch(() => undefined)
    if (record?.current !== undefined) longest = Math.max(longest, 2 * record.current.drainMs + EXIT_MS)
  }
  return longest
}
