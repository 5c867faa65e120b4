// Follows the last chapter of docs/start/tutorial.md on the installed package, with the commands that the page shows.
import { readFileSync } from 'node:fs'
import { cp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { hideFolder } from '../hosts/support/hide-folder.ts'
import { type Machines, startMachines } from '../hosts/support/machines.ts'
import { type Host, whyNoNetwork } from '../hosts/support/network.ts'
import { hasChromium, launchBrowser } from '../support/browser.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { checkout, execute, INSTALL_MS, newProject, packedTarball } from '../support/installed.ts'
import { startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { isAlive } from '../support/process-watcher.ts'
import { startProgram } from '../support/program.ts'

const tutorial = readFileSync(join(checkout, 'docs/start/tutorial.md'), 'utf8')
const reason = whyNoNetwork() ?? whyNoPostgres() ?? (hasChromium ? undefined : 'needs chromium')
const STEP_MS = 60_000
const UP_ALPHA = 'greenroom up --mesh shop --name alpha --allow-code --detach'
const UP_BETA = 'greenroom up --join "$INVITATION" --name beta --allow-code --detach'
const LINK = `echo "http://localhost:5173/?cart=ada#$(greenroom invite --mesh shop --can 'call cart#*')"`
/** With so many, each host serves some. */
const CARTS = 40

/** Adds a cake to each of some carts, and prints the number of cakes in each stored one. */
const CUSTOMERS = `import { run } from 'greenroom'
import { add, carts } from './shop.ts'

await run(async () => {
  await Promise.all(Array.from({ length: ${CARTS} }, (_, i) => carts.get('customer ' + i).run(add, 'cake')))
  for await (const { state } of carts.list({ prefix: 'customer' })) console.log(state.items.cake)
})
`

describe.skipIf(reason !== undefined)(
  `the shop${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: 2 * INSTALL_MS },
  () => {
    let bare: string
    let project: string

    beforeAll(async () => {
      await packedTarball()
      ;[bare, project] = await Promise.all([
        newProject(),
        newProject({ manifest: { name: 'tutorial', type: 'module' }, packages: ['pg@8.23.1', 'vite@8.3.8'] }),
      ])
      await cp(join(checkout, 'examples/shop'), project, { recursive: true })
      await writeFile(join(project, 'customers.ts'), CUSTOMERS)
    }, 2 * INSTALL_MS)
    afterAll(async () => {
      for (const folder of [bare, project]) await rm(folder, { recursive: true, force: true })
    })

    /** The first host is the laptop. The others have only the command, and cannot see the project. */
    async function shell(machines: Machines, host: Host, line: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
      const isLaptop = host === machines.hosts[0]
      const folder = isLaptop ? project : bare
      const script = `export PATH="${folder}/node_modules/.bin:$PATH"; ${line}`
      const [command, ...args] = [...host.command, ...(isLaptop ? [] : hideFolder(project)), 'sh', '-c', script]
      const options = { timeout: deadline(STEP_MS), env: { ...machines.env(host), ...env } }
      return (await execute(command, args, folder, options)).trim()
    }

    const asWritten: typeof shell = async (machines, host, line, env) => {
      expect(tutorial).toContain(`\n${line}\n`)
      return await shell(machines, host, line, env)
    }

    /** Starts Vite and Chromium on the laptop, and opens the link twice. */
    async function openTabs(machines: Machines): Promise<[Page, Page]> {
      const laptop = machines.hosts[0]!
      const link = await asWritten(machines, laptop, LINK)
      const options = { cwd: project, command: laptop.command, fromModules: true, env: { NO_COLOR: '1' } }
      await (await startProgram('node_modules/vite/bin/vite.js', options)).waitForLine('Local:', STEP_MS)
      const wrapper = join(machines.directory, 'chromium')
      await writeFile(wrapper, `#!/bin/sh\nexec ${laptop.command.join(' ')} chromium "$@"\n`, { mode: 0o700 })
      const browser = await launchBrowser([], wrapper)
      onTestFinished(() => browser.close())
      const tabs: [Page, Page] = [await browser.newPage(), await browser.newPage()]
      for (const tab of tabs) {
        tab.setDefaultTimeout(deadline(STEP_MS))
        await tab.goto(link)
        await tab.getByText('0 × tea, 0 × cake').waitFor()
      }
      return tabs
    }

    async function press(tabs: [Page, Page], button: string, shown: string): Promise<void> {
      await tabs[0].getByRole('button', { name: button }).click()
      for (const tab of tabs) await tab.getByText(shown).waitFor()
    }

    async function kill(machines: Machines, host: Host): Promise<void> {
      machines.network.killProcesses(host)
      await eventually('the host is empty', () => !machines.network.pidsOn(host).some(isAlive))
    }

    function machinesOfTest(count: number): Machines {
      const machines = startMachines(count)
      onTestFinished(() => machines[Symbol.dispose]())
      return machines
    }

    test('type-checks, with the page', async () => {
      const types = ['--lib', 'esnext,dom', '--types', 'node', '--typeRoots', join(checkout, 'node_modules/@types')]
      const flags = ['--strict', '--noEmit', '--skipLibCheck', '--allowImportingTsExtensions', '--module', 'nodenext']
      const tsc = join(checkout, 'node_modules/.bin/tsc')
      expect(await execute(tsc, [...types, ...flags, 'shop.ts', 'page.ts'], project)).toBe('')
    })

    test('loses no cart when either host is killed, and its page follows', async () => {
      const machines = machinesOfTest(4)
      const [laptop, alpha, beta, database] = machines.hosts as [Host, Host, Host, Host]
      await using postgres = await startPostgres({
        address: database.address,
        namespace: database.command,
        password: 'oolong',
      })
      const GREENROOM_STORE = postgres.url
      await asWritten(machines, alpha, UP_ALPHA, { GREENROOM_STORE })
      const INVITATION = await asWritten(machines, alpha, 'greenroom invite --mesh shop --uses 2')
      await asWritten(machines, beta, UP_BETA, { GREENROOM_STORE, INVITATION })
      const upLaptop = 'greenroom up --join "$INVITATION" --name laptop --gateway ws://127.0.0.1:4002 --detach'
      await asWritten(machines, laptop, upLaptop, { INVITATION })
      await asWritten(machines, laptop, 'greenroom deploy shop.ts --mesh shop --on alpha beta --main serve')
      const tabs = await openTabs(machines)

      let rounds = 0
      const shop = async (): Promise<void> => {
        rounds++
        await press(tabs, 'Add tea', `${rounds} × tea, 0 × cake`)
        const cakes = await shell(machines, laptop, 'greenroom run --mesh shop customers.ts')
        expect(cakes.split('\n')).toEqual(Array.from({ length: CARTS }, () => String(rounds)))
      }
      await shop()
      for (const [host, up] of [
        [alpha, UP_ALPHA],
        [beta, UP_BETA],
      ] as const) {
        await kill(machines, host)
        await shop()
        await asWritten(machines, host, up, { GREENROOM_STORE, INVITATION })
        const deployments = async (): Promise<string> =>
          await shell(machines, laptop, 'greenroom deployments --mesh shop')
        await eventually(
          'both hosts run the shop',
          async () => /alpha.*running[^]*beta.*running/.test(await deployments()),
          STEP_MS,
        )
        await shop()
      }
      await press(tabs, 'Check out', 'Paid £12.50')
    })

    test('runs on one machine without PostgreSQL, and keeps its carts through a kill', async () => {
      const machines = machinesOfTest(1)
      const laptop = machines.hosts[0]!
      const up = 'greenroom up --mesh shop --name laptop --allow-code --gateway ws://127.0.0.1:4002 --detach'
      const customers = async (): Promise<string> =>
        await shell(machines, laptop, 'greenroom run --mesh shop customers.ts')
      await asWritten(machines, laptop, up)
      await asWritten(machines, laptop, 'greenroom deploy shop.ts --mesh shop --on laptop --main serve')
      await customers()
      await kill(machines, laptop)
      await asWritten(machines, laptop, up)
      expect((await customers()).split('\n')).toEqual(Array.from({ length: CARTS }, () => '2'))

      const tabs = await openTabs(machines)
      await tabs[0].getByRole('button', { name: 'Check out' }).click()
      await tabs[0].getByText('the cart is empty').waitFor()
      await press(tabs, 'Add cake', '0 × tea, 1 × cake')
      await press(tabs, 'Check out', 'Paid £4.00')
    })
  },
)
