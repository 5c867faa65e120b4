// Follows docs/start/tutorial.md on the installed package, with the programs and commands that the page shows.
import { readFileSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { quotedExamples } from '../../scripts/docs/quote-examples.ts'
import { startMachines } from '../hosts/support/machines.ts'
import { type Host, whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { type Program, startProgram } from '../support/program.ts'

const page = readFileSync(new URL('../../docs/start/tutorial.md', import.meta.url), 'utf8')
const reason = whyNoNetwork()
const CALL = `greenroom call --mesh tutorial worker 'words#count' '"one two three"'`
const TREE = 'greenroom tree --mesh tutorial service'
const SHIP = 'greenroom run --ship --mesh tutorial cluster.ts'
const DEPLOY = 'greenroom deploy words.ts --mesh tutorial --on alpha beta --group counters'
/** Not on the page. It spares CI 20 seconds, and shop.release.test.ts deploys as written. */
const NO_TRIAL = ' --trial 0'
const DEPLOYMENTS = 'greenroom deployments --mesh tutorial'
const CLIENT = 'greenroom run --mesh tutorial client.ts'
const LEAVE = 'greenroom leave --mesh tutorial'
const STEP_MS = 30_000
let project: string

beforeAll(async () => {
  project = await newProject({ manifest: { name: 'tutorial', type: 'module' } })
  for (const { file, code } of quotedExamples(page)) await writeFile(join(project, basename(file)), code)
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))

function shownOutput(command: string): string | undefined {
  return page.split(`$ ${command}\n`)[1]?.split('```')[0]
}

test.each(['one-actor.ts', 'calls.ts'])('%s prints what the tutorial shows', async (file) => {
  expect(await execute(process.execPath, [file], project, { timeout: STEP_MS })).toBe(shownOutput(`node ${file}`))
})

describe.skipIf(reason !== undefined)(`the tutorial's service${reason === undefined ? '' : `: ${reason}`}`, () => {
  expectNothingLeft(10_000)

  test('restarts a killed worker, then ships and deploys to two hosts, and survives the loss of one', async () => {
    using machines = startMachines(2)
    const [alpha, beta] = machines.hosts as [Host, Host]
    const shell = async (host: Host, line: string, env: NodeJS.ProcessEnv = {}): Promise<string> => {
      expect(page).toContain(line.replace(NO_TRIAL, ''))
      const [command, ...args] = [...host.command, 'sh', '-c', `PATH="${project}/node_modules/.bin:$PATH" ${line}`]
      // Beta has only the command.
      return await execute(command, args, host === beta ? '/' : project, {
        timeout: STEP_MS,
        env: { ...machines.env(host), ...env },
      })
    }
    const start = async (file: string): Promise<Program> => {
      const options = { cwd: project, command: alpha.command, env: machines.env(alpha), fromModules: true }
      const program = await startProgram(file, options)
      await program.waitForLine(/^ready$/, STEP_MS)
      return program
    }
    const interrupt = async (program: Program): Promise<void> => {
      program.kill('SIGINT')
      expect(await program.waitForExit()).toEqual({ code: 130, signal: null })
    }

    const service = await start('service.ts')
    expect(await shell(alpha, CALL)).toBe('3\n')
    await shell(alpha, 'greenroom kill --mesh tutorial worker')
    await eventually('the worker answers again', async () => (await shell(alpha, CALL)) === '3\n', STEP_MS)
    expect(await shell(alpha, TREE)).toContain('1 restart')
    await interrupt(service)

    await shell(alpha, 'greenroom up --mesh tutorial --name alpha --allow-code --detach')
    const INVITATION = (await shell(alpha, 'greenroom invite --mesh tutorial --uses 1')).trim()
    await shell(beta, 'greenroom up --join "$INVITATION" --name beta --allow-code --detach', { INVITATION })
    expect(await shell(beta, 'greenroom members --mesh tutorial')).toMatch(/alpha[^]*beta/)
    expect(await shell(alpha, SHIP)).toBe(shownOutput(SHIP))

    await shell(alpha, DEPLOY + NO_TRIAL)
    expect(await shell(alpha, DEPLOYMENTS)).toMatch(/alpha.*running[^]*beta.*running/)
    await shell(beta, LEAVE)
    expect(await shell(alpha, CLIENT)).toBe(shownOutput(CLIENT))
    expect(await shell(alpha, DEPLOYMENTS)).toMatch(/beta.*away/)
    await shell(alpha, LEAVE)
  }, 180_000)
})
