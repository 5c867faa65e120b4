// Plays an import service under faults. The seed fixes the faults and the rollbacks, not the scheduling.
import { setTimeout as pause } from 'node:timers/promises'
import { seeded, shuffled, wholeBetween } from '../../simulator/rng.ts'
import { eventually } from '../../support/eventually.ts'
import { type Postgres, startPostgres } from '../../support/postgres.ts'
import { type Program, startProgram } from '../../support/program.ts'

const FIXTURE = new URL('fixtures/importing.ts', import.meta.url)
const ROLES = ['replica', 'replica', 'application']
const PAGES_BETWEEN_FAULTS = 20
const RECOVERY_MS = 90_000

/** Each query finds the documents that break its law. */
const LAWS = {
  'each committed document has each page once, in order': `
    select d.id from documents d left join pages p on document = d.id
    group by d.id having array_agg(number order by p.id) is distinct from '{1,2}'`,
  'no other document has a page': 'select document from pages except select id from documents',
  'a step returns the result that has committed': `
    select document from pages a join pages b using (document) where (a.number, b.number) = (1, 2) and b.previous <> a.id`,
}

/** Returns the broken laws. It goes on after its rounds until a fault has made `once` spare a write. */
export async function importUnderFaults(seed: number, rounds: number): Promise<Record<string, unknown>> {
  const random = seeded(seed)
  await using postgres = await startPostgres()
  await using stack = new AsyncDisposableStack()
  await postgres.sql(`set role greenroom; create table documents (id text);
    create table pages (id serial, document text, number integer, previous integer)`)
  const all: Program[] = []
  const current: Program[] = []
  const restart = async (place: number): Promise<void> => {
    await current[place]?.[Symbol.asyncDispose]()
    const args = [ROLES[place]!, postgres.url, String(1_000 * seed + all.length)]
    current[place] = stack.use(await startProgram(FIXTURE, { args }))
    all.push(current[place])
    await current[place].waitForLine('ready', RECOVERY_MS)
  }
  const faults = [...ROLES.map((_, place) => () => restart(place)), () => postgres.crash().then(() => postgres.start())]

  for (const place of ROLES.keys()) await restart(place)
  for (let round = 0; round < rounds || !all.some(({ stdout }) => stdout.includes('spared')); round++)
    for (const fault of shuffled(random, faults)) {
      await untilProgress(postgres)
      await pause(wholeBetween(random, 0, 300))
      await fault()
    }
  await current.at(-1)![Symbol.asyncDispose]()
  await untilNothingIsLeft(postgres)
  return await brokenLaws(postgres)
}

async function untilProgress(postgres: Postgres): Promise<void> {
  await using client = await postgres.connect()
  const count = async (): Promise<number> => (await client.query('select from pages')).rows.length
  const goal = (await count()) + PAGES_BETWEEN_FAULTS
  await eventually('more pages are saved', async () => (await count()) >= goal, RECOVERY_MS)
}

async function untilNothingIsLeft(postgres: Postgres): Promise<void> {
  await using client = await postgres.connect()
  const paths = 'select path from greenroom.entities union all select path from greenroom.timers'
  const isEmpty = async (): Promise<boolean> =>
    (await client.query(`select from (${paths}) stored where path ~ '^importing/[0-9a-f]'`)).rows.length === 0
  await eventually('no run, request or result is left', isEmpty, RECOVERY_MS)
}

async function brokenLaws(postgres: Postgres): Promise<Record<string, unknown>> {
  const broken: Record<string, unknown> = {}
  for (const [law, query] of Object.entries(LAWS)) {
    const rows = await postgres.sql(query)
    if (rows.length > 0) broken[law] = rows
  }
  return broken
}
