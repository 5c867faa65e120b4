import { globSync, readFileSync } from 'node:fs'
import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { startPostgres, whyNoPostgres } from '../support/postgres.ts'

const PACKAGES = [
  'ai@7.1.27',
  'axios@1.23.0',
  'decimal.js@10.6.0',
  'drizzle-orm@0.45.4',
  'pg@8.23.1',
  'stripe@23.4.0',
  'zod@4.7.4',
]
const SECRET = 'sk_test_hunter2'
const SEEN = {
  pg: [[{ id: 1 }], 1, 'id'],
  pgError: ['23505', 'orders_pkey'],
  drizzle: 1,
  drizzleError: '23505',
  axios: ['price_1', 200, 'req_1'],
  axiosError: [true, 402, 'card_declined', true],
  fetch: [false, 402, 'req_1'],
  ai: ['an invoice', 'an invoice', 3, [], 'assistant'],
  stripe: ['price_1', '1.5'],
  stripeList: 'price_1',
  stripeError: ['StripeCardError', 'card_declined', 402, 'req_1'],
  decimal: '{"total":"1.5"}',
  clients: 1,
}
const reason = whyNoPostgres()

test.skipIf(reason !== undefined)(
  `steps keep the results and errors of real clients, without their credentials${reason ? `: ${reason}` : ''}`,
  async () => {
    const project = await newProject({ packages: PACKAGES })
    onTestFinished(async () => await rm(project, { recursive: true, force: true }))
    await cp(new URL('fixtures/step-results.mjs', import.meta.url), join(project, 'main.mjs'))
    await using database = await startPostgres()
    const file = join(project, 'runs.db')

    const printed = await execute(process.execPath, ['main.mjs', database.url, `sqlite:${file}`, SECRET], project)

    expect(JSON.parse(printed)).toEqual({ passes: [SEEN, SEEN], requests: 6 })
    const stored = Buffer.concat(globSync(`${file}*`).map((path) => readFileSync(path)))
    expect([stored.includes('extras'), stored.includes(SECRET)]).toEqual([true, false])
  },
  INSTALL_MS,
)
