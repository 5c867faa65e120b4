import { readFileSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Postgres, startPostgres } from '../../test/support/postgres.ts'

const TMPFS = 0x01_02_19_94
/** Linux reports CPU time in hundredths of a second. */
const TICK_US = 10_000

/** Starts a PostgreSQL with its default settings, which syncs each commit to a disk. */
export async function startDatabase(): Promise<Postgres> {
  if (process.env['GREENROOM_BENCH_BRIEF'] === undefined && statfsSync(tmpdir()).type === TMPFS)
    throw new Error(`${tmpdir()} is in memory, where a sync costs nothing: set TMPDIR to a folder on a disk`)
  return await startPostgres()
}

/** Microseconds of CPU time of all the server's processes, including those that have ended. It needs Linux. */
export function databaseCpu({ folder }: Postgres): number {
  const pid = readFileSync(join(folder, 'data/postmaster.pid'), 'latin1').split('\n')[0]!
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').match(/\d+/g) ?? []
  return [...children, pid].reduce((sum, one) => sum + ticksOf(one) * TICK_US, 0)
}

function ticksOf(pid: string): number {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)!.split(' ')
    // User and system time, of the process and of its ended children.
    return fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0)
  } catch (error) {
    // It has just ended, and now counts in its parent, which is read last.
    if (/^(ENOENT|ESRCH)$/.test((error as NodeJS.ErrnoException).code ?? '')) return 0
    throw error
  }
}
