// Long: it installs two projects, and waits for long jobs.
import { describe, expect, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { whyNoPostgres } from '../support/postgres.ts'
import { ApplicationLife, WEB_FLAGS } from './support/application-life.ts'
import { EXPRESS_KNEX, GRAPHILE_WORKER } from './support/applications.ts'
import { STEP_MS } from './support/code-hosts.ts'
import { writeFiles } from './support/workspace.ts'

const reason = whyNoNetwork() ?? whyNoPostgres()

const MIGRATE = 'npx knex migrate:latest'
const SECOND_MIGRATION = {
  'migrations/2_notes.js': `exports.up = (knex) => knex.schema.alterTable('visits', (table) => table.text('note'))
exports.down = () => {}`,
}

describe.skipIf(reason !== undefined)(
  `an application with PostgreSQL${reason ? `: ${reason}` : ''}`,
  { timeout: 2 * INSTALL_MS },
  () => {
    test('express with knex returns past a migration, and loses no request', async () => {
      const life = await ApplicationLife.start(EXPRESS_KNEX)
      await using database = await life.startDatabase()
      const settings = [...WEB_FLAGS, '--trial', '0', '--env', `DATABASE_URL=${database.url}`]
      const said = await life.deploy(0, '.', '--on', 'alpha', ...settings, '--release-command', MIGRATE)
      expect(said).toContain('Batch 1 run')
      await writeFiles(life.folder, SECOND_MIGRATION)
      await life.liveThrough('server.js')
      const count =
        "const knex = require('knex')(require('./knexfile.js')); knex('knex_migrations').then((rows) => (console.log(rows.length), knex.destroy()))"
      expect(await life.hosts.greenroom('exec', 'app', '--', 'node', '-e', count)).toBe('2')
    })

    test('graphile-worker finishes its job in an update, a release that crashes, a rollback and a reboot', async () => {
      const life = await ApplicationLife.start(GRAPHILE_WORKER)
      await using database = await life.startDatabase()
      await database.sql('create table reports (id int, edition text, is_done bool); grant all on reports to greenroom')
      const settings = ['--trial', '0', '--drain', '1m', '--env', `DATABASE_URL=${database.url}`]
      await life.deploy(0, '.', '--on', 'alpha', ...settings, '--release-command', 'graphile-worker --schema-only')
      let jobs = 0
      const startJob = async (): Promise<void> => {
        await database.sql(`select graphile_worker.add_job('report', '{"id":${++jobs}}')`)
        await pollSlowly(
          'the job runs',
          async () => (await database.sql('select from reports')).length === jobs,
          STEP_MS,
        )
      }

      await startJob()
      await life.edit('tasks/report.js')
      await life.deploy(0, '.')
      await startJob()
      await life.deploy(1, '.', '--env', 'CRASH=0', '--trial', '1m')
      await life.deploy(0, 'app', '--rollback')
      await startJob()
      await life.reboot()

      const editions = ['first edition', 'second edition', 'first edition']
      expect(await database.sql('select edition, is_done from reports order by id')).toEqual(
        editions.map((edition) => ({ edition, is_done: true })),
      )
      expect(await database.sql('select from graphile_worker.jobs')).toEqual([])
    })
  },
)
