import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { greenroomWith } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { watchProcesses } from '../../support/process-watcher.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { expectKept, shownOf } from '../../support/secrecy.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const command = new URL('../../../cli/index.ts', import.meta.url)
const index = new URL('../../../index.ts', import.meta.url).href
const bank = fileURLToPath(new URL('./bank.ts', import.meta.url))
const UP = ['up', '--name', 'one', '--listen', '127.0.0.1:0', '--allow-code', '--profile', 'lan']
const REFUSED = 'password authentication failed'
const DEPOSIT = ['call', 'bank', 'account#deposit', 'ada', '5']

/** Writes a project to deploy, and returns its module. */
function writeProject(): string {
  const folder = join(runtime.path, 'project')
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), '{ "name": "bank", "type": "module" }')
  writeFileSync(
    join(folder, 'bank.ts'),
    // A checkout has no dist/, and a computed import is not shipped.
    `const { entity } = await import(String('${index}'))
    const deposit = (self, cents) => (self.state.cents += cents)
    export const accounts = entity(import.meta, 'account', { deposit }, { initial: () => ({ cents: 0 }) })`,
  )
  return join(folder, 'bank.ts')
}

/** Prints all that a member can learn of the others, and the errors of a start and a call with all their causes. */
const PROBE = `
  import { inspect } from 'node:util'
  import { observeMesh, openNursery, run } from '${index}'
  import { accounts } from '${new URL('./bank.ts', import.meta.url).href}'
  const print = (value) => console.log(inspect(value, { depth: null, showHidden: true, maxStringLength: null, maxArrayLength: null }))
  await run(async () => {
    await openNursery(async (nursery) => {
      await nursery.startActor('teller', { modules: [accounts] })
      nursery.cancel()
    }).catch(print)
    await using observer = await observeMesh()
    print(await observer.snapshot())
  })
  await run(() => {}, { modules: [accounts] }).catch(print)`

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

describe.skipIf(process.platform !== 'linux' || whyNoPostgres())("a store's password", () => {
  // Security: Find a store's password in `ps`, logs, records, the history or errors
  test('is in no output, file or command line, whether it is right or wrong', { timeout: 400_000 }, async () => {
    const [right, wrong] = ['Kq7right@/Zx9tail', 'Kq7wrong@/Zx9tail']
    await using postgres = await startPostgres({ password: right, fsync: false })
    const secrets = ['Kq7right', 'Kq7wrong', 'Zx9tail']
    const processes = watchProcesses()
    const project = writeProject()
    const probe = join(runtime.path, 'probe.ts')
    writeFileSync(probe, PROBE)

    for (const password of [right, wrong]) {
      const isRight = password === right
      const url = Object.assign(new URL(postgres.url), { password }).href
      const env = { GREENROOM_STORE: url, GREENROOM_MESH: isRight ? 'right' : 'wrong', DEBUG: '*' }
      /** Runs the command, and searches its output. `part` shows that it got as far as intended. */
      const search = async (codes: readonly number[], part: string, ...args: string[]): Promise<void> => {
        const { code, stdout, stderr } = await greenroomWith(env, ...args)
        const text = `${stdout}\n${stderr}`
        expectKept(secrets, new Map([[`greenroom ${args.join(' ')}`, text]]))
        expect(codes, `greenroom ${args.join(' ')}: ${text.slice(-2_000)}`).toContain(code)
        expect(text).toContain(part)
      }
      await search([0], 'its entities are stored in postgres://greenroom@127', ...UP, '--detach')
      try {
        await search([0], 'debug', 'level', 'debug')
        await search(
          [isRight ? 0 : 1],
          isRight ? 'now runs' : REFUSED,
          'deploy',
          project,
          '--on',
          'one',
          '--trial',
          '0',
        )
        await search([isRight ? 0 : 1], isRight ? '[]' : REFUSED, 'entities', '--json')
        await search([0], isRight ? 'entity:account' : REFUSED, 'run', probe)
        if (isRight) {
          await search([0], '5', ...DEPOSIT)
          await search([0], '"cents":5', 'entities', 'export')
          // The server now refuses a running replica.
          await postgres.sql("alter user greenroom password 'other'")
          await postgres.sql("select pg_terminate_backend(pid) from pg_stat_activity where usename = 'greenroom'")
          await search([5], REFUSED, ...DEPOSIT, '--stack', '--json')
        }
        await search([0], '"vitals"', 'describe', isRight ? 'bank' : 'one', '--json')
        await search([0], isRight ? 'bank' : REFUSED, 'history', '--json')
        for (const view of ['actors', 'tree', 'top', 'events']) await search([0], '"one"', view, '--json')
        await search([0], '', 'deployments', '--json')
        await search([0], '"one"', 'logs', '--level', 'debug', '-n', '1000', '--json')
        await search([0, 1], 'one', 'doctor', '--verbose')
        const commandLines = shownOf(
          processes.list().map(({ pid }) => pid),
          ['cmdline'],
        )
        expect(commandLines.size).toBeGreaterThanOrEqual(isRight ? 2 : 1)
        const files = filesIn(runtime.path)
        expect([...files.keys()].join()).toMatch(/history/)
        expectKept(secrets, new Map([...commandLines, ...files]))
      } finally {
        await search([0], 'has left', 'leave')
      }
      expectKept(secrets, filesIn(runtime.path))
    }
  })
})

describe('the store of a root', () => {
  const env = { GREENROOM_MESH: 'shop' }
  const printed = async (...args: string[]): Promise<string> => {
    const ran = await greenroomWith(env, ...args)
    expect(ran).toEqual({ ...ran, code: 0 })
    return ran.stdout
  }

  test('is the one of up --store, also for a deployment', async () => {
    const store = ['--store', `sqlite:${join(runtime.path, 'my café.db')}`]
    expect(await printed(...UP, ...store, '--detach')).toContain(`its entities are stored in ${store[1]}`)
    try {
      await printed('deploy', writeProject(), '--on', 'one', '--trial', '0')
      expect(await printed(...DEPOSIT)).toBe('5')
    } finally {
      expect(await printed('leave')).not.toContain('entities')
    }
    expect(await printed('entities', 'list', 'account', ...store)).toBe('ada  { cents: 5 }')
  })

  test('is the one of run --store, before GREENROOM_STORE', async () => {
    const args = ['run', '--store', 'sqlite:a.db', bank]
    await using owner = await startProgram(command, {
      args,
      cwd: runtime.path,
      env: { ...env, GREENROOM_STORE: 'memory:' },
    })
    await owner.waitForLine('the banks are open', 20_000)
    expect(await printed(...DEPOSIT)).toBe('5')
    owner.kill('SIGTERM')
    await owner.waitForExit()
    const store = `sqlite:${join(runtime.path, 'a.db')}`
    expect(await printed('entities', 'list', 'account', '--store', store)).toBe('ada  { cents: 5 }')
  })

  test("is by default the mesh's file, which outlasts leave", async () => {
    await printed(...UP, '--detach')
    try {
      await printed('deploy', writeProject(), '--on', 'one', '--trial', '0')
      expect(await printed(...DEPOSIT)).toBe('5')
    } finally {
      expect(await printed('leave')).toMatch(/its entities remain in .*shop\.db/)
    }
    expect(await printed('entities', 'list', 'account')).toBe('ada  { cents: 5 }')
  })
})
