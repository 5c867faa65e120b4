import { appendFileSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, test, vi } from 'vitest'
import { greenroomInProcess, greenroomWith, type Ran } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { watchProcesses } from '../../support/process-watcher.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { expectKept, shownOf } from '../../support/secrecy.ts'
import { DEPOSIT, UP, writeProject } from './bank-project.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const PASSWORD = 'Kq7right@/Zx9tail'
/** Its parts look the same in a URL. */
const SECRETS = ['Kq7right', 'Zx9tail']
const REFUSED = 'password authentication failed'
const PROBE = fileURLToPath(new URL('fixtures/print-all.ts', import.meta.url))

/** Reads all files below a folder. It follows no link, since one leads to the library. */
function filesIn(folder: string, files = new Map<string, string>()): Map<string, string> {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    try {
      if (entry.isDirectory()) filesIn(path, files)
      else if (entry.isFile()) files.set(path, readFileSync(path, 'latin1'))
    } catch (error) {
      // A running root renames its temporary files.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
  return files
}

/** Runs the command, and searches its output. `part` shows that it got as far as intended. */
async function searchWith(
  run: (...args: string[]) => Promise<Ran>,
  codes: readonly number[],
  part: string,
  args: string[],
): Promise<void> {
  const { code, stdout, stderr } = await run(...args)
  const text = `${stdout}\n${stderr}`
  expectKept(SECRETS, new Map([[`greenroom ${args.join(' ')}`, text]]))
  expect(codes, `greenroom ${args.join(' ')}: ${text.slice(-2_000)}`).toContain(code)
  expect(text).toContain(part)
}

const withDebug = (...args: string[]): Promise<Ran> => greenroomWith({ DEBUG: '*' }, ...args)
/** Only a process of its own shows what a command prints with `DEBUG=*`. */
const searchProcess = (code: number, part: string, ...args: string[]): Promise<void> =>
  searchWith(withDebug, [code], part, args)
const search = (codes: readonly number[], part: string, ...args: string[]): Promise<void> =>
  searchWith(greenroomInProcess, codes, part, args)

async function searchViews(): Promise<void> {
  await search([0], '"vitals"', 'describe', 'bank', '--json')
  await search([0], REFUSED, 'history', '--json')
  for (const view of ['actors', 'tree', 'top', 'events']) await search([0], '"one"', view, '--json')
  await search([0], 'bank', 'deployments', '--json')
  await search([0], '"one"', 'logs', '--level', 'debug', '-n', '1000', '--json')
  await search([0, 1], 'one', 'doctor', '--verbose')
}

describe.skipIf(process.platform !== 'linux' || whyNoPostgres())("a store's password", () => {
  // Security: Find a store's password in `ps`, logs, records, the history or errors
  test('is in no output, file or command line, whether it is right or wrong', async () => {
    await using postgres = await startPostgres({ password: PASSWORD, fsync: false })
    const processes = watchProcesses()
    const project = writeProject(runtime.path)
    const deploy = ['deploy', project, '--on', 'one', '--trial', '0']
    vi.stubEnv('GREENROOM_STORE', postgres.url)
    vi.stubEnv('GREENROOM_MESH', 'shop')

    await searchProcess(0, 'postgres://greenroom@127', ...UP, '--detach')
    try {
      await search([0], 'debug', 'level', 'debug')
      await search([0], 'bank', ...deploy)
      await search([0], '5', ...DEPOSIT)
      await searchProcess(0, '"cents":5', 'entities', 'export')

      // The server now refuses the running replica, and all that start.
      await postgres.sql("alter user greenroom password 'other'")
      await postgres.sql("select pg_terminate_backend(pid) from pg_stat_activity where usename = 'greenroom'")
      appendFileSync(project, '\n// Another release.')
      await search([5], REFUSED, ...DEPOSIT, '--stack', '--json')
      await search([1], REFUSED, 'entities', '--json')
      await search([1], REFUSED, ...deploy)
      await searchProcess(0, REFUSED, 'run', PROBE)
      // Until the mesh has noticed the probe's end, `tree` reports it as silent.
      await eventually(
        'the probe has gone',
        async () => !(await greenroomInProcess('actors', '--json')).stdout.match(/"name": ?"root"/),
      )
      await searchViews()

      const pids = processes.list().map(({ pid }) => pid)
      const commandLines = shownOf(pids, ['cmdline'])
      expect(commandLines.size).toBeGreaterThanOrEqual(2)
      const files = filesIn(runtime.path)
      expect([...files.keys()].join()).toMatch(/history/)
      expectKept(SECRETS, new Map([...commandLines, ...files]))
    } finally {
      await searchProcess(0, 'has left', 'leave')
    }
    expectKept(SECRETS, filesIn(runtime.path))
  })
})
