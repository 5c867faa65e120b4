// Users in Chromium chat through nginx with a service that is deployed on two hosts, from the installed package.
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { hideFolder } from '../hosts/support/hide-folder.ts'
import { type Machines, startMachines } from '../hosts/support/machines.ts'
import { type Host, whyNoNetwork } from '../hosts/support/network.ts'
import { hasChromium, launchBrowser } from '../support/browser.ts'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { nginxExample, startNginx } from '../support/nginx.ts'
import { startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { hasTools, type Tool } from '../support/tool.ts'
import { CHAT_FILES, CHAT_PACKAGES } from './support/chat-site.ts'

const reason =
  whyNoNetwork() ?? whyNoPostgres() ?? (hasChromium && hasTools('nginx') ? undefined : 'needs chromium and nginx')
const SITE = 'http://127.0.0.1:8080'
/** The browser sends it the cookies of the site. */
const OTHER_ORIGIN = 'http://127.0.0.1:8081'
const patiently = { timeout: deadline(60_000), interval: 100 }

// Globals of the page, for the functions that `evaluate` runs there.
declare function post(text: string): Promise<void>
declare function send(path: string, body: unknown): Promise<Response>

let bare: string, project: string

/** The first host is the laptop. The others have only the command, and cannot see the project. */
async function greenroom(machines: Machines, host: Host, line: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
  const isLaptop = host === machines.hosts[0]
  const folder = isLaptop ? project : bare
  const prefix = [...host.command, ...(isLaptop ? [] : hideFolder(project))]
  const [command = '', ...args] = [...prefix, 'node_modules/.bin/greenroom', ...line.split(' ')]
  return (
    await execute(command, args, folder, { env: { ...machines.env(host), GREENROOM_MESH: 'chat', ...env } })
  ).trim()
}

/** Pages have an upstream of their own, so that they go to the hosts in turn. */
async function startProxy({ directory, hosts: [laptop, alpha, beta] }: Machines): Promise<Tool> {
  const servers = `server ${alpha!.address}:3000; server ${beta!.address}:3000;`
  const files = 'location / { proxy_pass http://files; proxy_connect_timeout 2s; }'
  const example = nginxExample('reference/domains.md')
  const [map] = /^map \$http_upgrade .*/m.exec(example)!
  const location = `{ proxy_pass http://site; ${example.match(/^ {2}proxy_.*/gm)!.join(' ')} }`
  const http = `upstream site { ${servers} } upstream files { ${servers} } ${map}
    server { listen 127.0.0.1:8080; ${files} location /mesh ${location} }
    server { listen 127.0.0.1:8081; ${files} }`
  return await startNginx(directory, laptop!.command, http)
}

async function startBrowser({ directory, hosts: [laptop] }: Machines): Promise<Browser> {
  const wrapper = join(directory, 'chromium')
  await writeFile(wrapper, `#!/bin/sh\nexec ${laptop!.command.join(' ')} chromium "$@"\n`, { mode: 0o700 })
  return await launchBrowser([], wrapper)
}

/** Each page has cookies of its own. */
async function logIn(browser: Browser, user: string, password = `${user} knows`): Promise<Page> {
  const page = await (await browser.newContext()).newPage()
  await page.goto(SITE)
  await page.getByLabel('User').fill(user)
  await page.getByLabel('Password').fill(password)
  await page.getByRole('button').click()
  return page
}

async function untilShown(pages: readonly Page[], id: string, text: string): Promise<void> {
  for (const page of pages) await expect.poll(() => page.locator(`#${id}`).textContent(), patiently).toBe(text)
}

/** Posts numbered lines, one after another, until `work` has ended. Returns them as the room should show them. */
async function postDuring(page: Page, user: string, work: Promise<unknown>): Promise<string[]> {
  const posting = { isOver: false }
  const ended = work.finally(() => Object.assign(posting, { isOver: true }))
  const lines: string[] = []
  const postAll = async () => {
    while (!posting.isOver) {
      await page.evaluate((text) => post(text), String(lines.length))
      lines.push(`${user}: ${lines.length}`)
    }
  }
  await Promise.all([ended, postAll()])
  return lines
}

describe.skipIf(reason !== undefined)(`a chat${reason === undefined ? '' : `: ${reason}`}`, () => {
  beforeAll(async () => {
    bare = await newProject()
    project = await newProject({ manifest: { name: 'chat', type: 'module' }, packages: CHAT_PACKAGES })
    for (const [name, text] of Object.entries(CHAT_FILES)) await writeFile(join(project, name), text)
  }, 2 * INSTALL_MS)
  afterAll(async () => {
    for (const folder of [bare, project]) await rm(folder, { recursive: true, force: true })
  })

  test('serves each user what is theirs, through a rollout and a lost host', { timeout: 2 * INSTALL_MS }, async () => {
    using machines = startMachines(4)
    const [laptop, alpha, beta, database] = machines.hosts as [Host, Host, Host, Host]
    const server = { address: database.address, namespace: database.command, password: 'oolong' }
    await using postgres = await startPostgres(server)
    const store = { GREENROOM_STORE: postgres.url }
    await greenroom(machines, alpha, 'up --name alpha --allow-code --detach', store)
    const invitation = await greenroom(machines, alpha, 'invite --uses 2')
    await greenroom(machines, beta, `up --join ${invitation} --name beta --allow-code --detach`, store)
    await greenroom(machines, laptop, `join ${invitation}`)
    const deploy = (edition: string) =>
      greenroom(machines, laptop, `deploy . --on alpha beta --port 3000 --trial 0 --env EDITION=${edition}`)
    const pagesAt = (host: Host): string => machines.fetch(host, ':3000/pages').trim()
    await deploy('first')
    await using _proxy = await startProxy(machines)
    await using browser = await startBrowser(machines)

    // Two users on two hosts.
    const both = [await logIn(browser, 'ada'), await logIn(browser, 'bob')] as const
    const [ada, bob] = both
    await untilShown(both, 'present', 'ada bob')
    expect([pagesAt(alpha), pagesAt(beta)]).toEqual(['first 1', 'first 1'])
    await bob.evaluate(() => post('hello'))
    const lines = ['bob: hello']
    await untilShown(both, 'lines', lines.join('\n'))

    // Nobody else gets in: not with a wrong password, not as another user, and not from another origin.
    await untilShown([await logIn(browser, 'ada', 'a guess')], 'problem', 'LOGIN_REFUSED')
    const eve = await logIn(browser, 'eve')
    await untilShown([eve], 'problem', 'NOT_GRANTED')
    await untilShown([eve], 'lines', '')
    await eve.close()
    const foreign = await ada.context().newPage()
    await foreign.goto(OTHER_ORIGIN)
    const joining = `import('/web.js').then((web) => web.joinMesh({ url: '${SITE}/mesh' })).catch(({ code }) => code)`
    expect(await foreign.evaluate(joining)).toBe('GATEWAY_UNREACHABLE')

    // Each line of a rollout commits once.
    lines.push(...(await postDuring(ada, 'ada', deploy('second'))))
    await untilShown(both, 'lines', lines.join('\n'))
    await untilShown(both, 'present', 'ada bob')
    await expect.poll(() => pagesAt(alpha), patiently).toMatch(/^second/)

    // A host that has pages vanishes without a word.
    const [lost, left] = pagesAt(beta) === 'second 0' ? [alpha, beta] : [beta, alpha]
    machines.network.plug(lost, 'down')
    machines.network.killProcesses(lost)
    await expect.poll(() => pagesAt(left), { ...patiently, interval: 1_000 }).toBe('second 2')
    await bob.evaluate(() => post('still here'))
    lines.push('bob: still here')
    await untilShown(both, 'lines', lines.join('\n'))
    await untilShown(both, 'present', 'ada bob')

    // A removed member sees no more.
    await ada.evaluate(async () => {
      await send('/members', ['ada'])
    })
    await untilShown([bob], 'problem', 'NOT_GRANTED')
    await ada.evaluate(() => post('alone'))
    await untilShown([ada], 'lines', [...lines, 'ada: alone'].join('\n'))
    await untilShown([ada], 'present', 'ada')
    await untilShown([bob], 'lines', lines.join('\n'))

    await ada.evaluate(async () => {
      await send('/logout', {})
    })
    await untilShown([ada], 'status', 'closed')
    await untilShown([ada], 'problem', 'LOGIN_REFUSED')
  })
})
