// The commands of docs/recipes that recipes.cluster.test.ts leaves out, as they are written.
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS, npm } from '../support/installed.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { whyNoPostgres } from '../support/postgres.ts'
import { SCALED_WAITS } from '../support/scaled-waits.ts'
import { STEP_MS } from './support/host-files.ts'
import { DEPLOY, Laptop, newRecipeProject, NO_TRIAL, recipe, TOKEN } from './support/recipes.ts'

const reason = whyNoNetwork() ?? whyNoPostgres()
const NODE = '302 https://nodejs.org'

/** The lines of the block of a page that has this text, without the prompt. */
function block(page: string, text: string): string[] {
  const found = [...recipe(page).matchAll(/^```\w+\n([^]*?)\n```/gm)].find(([, code]) => code!.includes(text))
  return found![1]!.replace(/^\$ /, '').split('\n')
}

describe.skipIf(reason !== undefined)(
  `the recipes${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: INSTALL_MS },
  () => {
    let project: string
    beforeAll(async () => {
      project = await newRecipeProject()
      await npm(['install', '--save-dev', 'vitest@5.1.2'], project)
    }, INSTALL_MS)
    afterAll(async () => await rm(project, { recursive: true, force: true }))
    expectNothingLeft(10_000)

    test('the tests of the page pass in a project of their own', async () => {
      expect(await new Laptop(project, 0).asWritten('npx vitest run', { NO_COLOR: '1' })).toMatch(/Tests +5 passed/)
    })

    test('the web service runs without a host', async () => {
      const laptop = new Laptop(project, 0)
      await using _server = await laptop.start('server.ts', [], { API_TOKEN: TOKEN, GREENROOM_MESH: 'dev' })
      await laptop.untilAnswer(laptop.host, '/go/node', '404 no such link')
      const put = async (body: string, token?: string): Promise<string> =>
        await (
          await laptop.beginPut(laptop.host, '/go/node', body, token)
        )()
      expect(await put('https://nodejs.org', 'a guess')).toBe('401 wrong token')
      expect(await put('not a URL')).toMatch(/^400 /)
      expect(await put('https://nodejs.org')).toBe('200 saved')
      expect(await laptop.get(laptop.host, '/go/node')).toBe(NODE)
    })

    test('the web service is updated and rolled back, and outlasts its database', async () => {
      const laptop = new Laptop(project, 1)
      const alpha = await laptop.startUnit()
      await using database = await laptop.startDatabase()
      await laptop.run(`${DEPLOY} --env GREENROOM_STORE${NO_TRIAL}`, { GREENROOM_STORE: database.url })
      const server = join(project, 'server.ts')
      const source = await readFile(server, 'utf8')
      await writeFile(server, source.replace('no such link', 'not here'))
      onTestFinished(async () => await writeFile(server, source))
      await laptop.asWritten('greenroom deploy .')
      expect(await laptop.get(alpha.host, '/go/node')).toBe('404 not here')
      await laptop.asWritten('greenroom deploy links --rollback')
      expect(await laptop.get(alpha.host, '/go/node')).toBe('404 no such link')

      await database.crash()
      await laptop.untilAnswer(alpha.host, '/healthz', '503 the store does not answer')
      await database.start()
      await laptop.untilAnswer(alpha.host, '/healthz', '200 ok')
      await laptop.run('greenroom cancel links')
      await pollSlowly(
        'a new instance has joined',
        async () => (await laptop.run('greenroom members')).includes('links'),
        STEP_MS,
      )
      await laptop.untilAnswer(alpha.host, '/healthz', '200 ok')
      await alpha.stop()
    })

    test('the batch job writes what its page shows', async () => {
      const laptop = new Laptop(project, 1)
      const alpha = await laptop.startUnit()
      await laptop.run(block('batch-job', 'node train.ts').join(' && '))
      expect(await laptop.run('cat languages.tsv')).toBe(block('batch-job', 'en\t').join('\n'))
      await alpha.stop()
    })

    test('the orders end as their page shows', async () => {
      const laptop = new Laptop(project, 0)
      await using provider = await laptop.start('provider.ts')
      const env = { GREENROOM_MESH: 'dev' }
      await laptop.run(block('order', 'greenroom deploy').join(' && '), SCALED_WAITS)
      const [list = '', ...shown] = block('order', '$ greenroom runs')
      await pollSlowly('all have ended', async () => (await laptop.run(list, env)) === shown.join('\n'), STEP_MS)
      expect(provider.stdout.filter((line) => line.includes('charged'))).toHaveLength(3)
      await laptop.asWritten('greenroom leave', env)
    })

    test('a day of the nightly job is started, seen and retried on two hosts', async () => {
      const laptop = new Laptop(project, 2)
      await using database = await laptop.startDatabase()
      const env = { GREENROOM_STORE: database.url }
      for (const host of laptop.machines.hosts)
        laptop.machines.network.name(host, 'reports.internal', [laptop.host.address])
      const hosts = await laptop.startUnits(database.url)

      await laptop.run(block('nightly-job', 'greenroom deploy').join(' && ') + NO_TRIAL)
      expect(await laptop.asWritten('greenroom describe nightly')).toContain('0 3 * * * in Europe/Berlin, next')
      await laptop.asWritten(`greenroom call nightly 'report#start' 2030-01-14`)
      const shows = (line: string, text: string) => async () => (await laptop.asWritten(line, env)).includes(text)
      await pollSlowly('the day fails', shows('greenroom entities failing report', 'ECONNREFUSED'), STEP_MS)
      await laptop.asWritten('greenroom entities retry report 2030-01-14', env)
      await writeFile(
        join(project, 'reports.cjs'),
        "require('node:http').createServer((_, it) => it.end()).listen(8080)",
      )
      await using _reports = await laptop.start('reports.cjs')
      await pollSlowly('it is done', shows('greenroom entities list report', "2030-01-14  { status: 'done'"), STEP_MS)
      await Promise.all(hosts.map(async (host) => await host.stop()))
    })
  },
)
