// Shipping with the installed package, to hosts that have only greenroom, no registry and no view of the project.
import { execFileSync } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { type Host, whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { fixtureSource } from '../support/fixture-source.ts'
import { deadline } from '../support/headroom.ts'
import { INSTALL_MS, newProject } from '../support/installed.ts'
import type { Program } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'
import { CodeHosts, STEP_MS } from './support/code-hosts.ts'
import { newWorkspace, sizes, writeFiles } from './support/workspace.ts'

const reason = whyNoNetwork()
const ON_ALPHA = { host: 'alpha', node: process.versions.node, seesProject: false }
const TREES = 'studio.kept/code/trees/*'

const IMPATIENT = fixtureSource(new URL('fixtures/workspace/impatient.ts', import.meta.url))

let asked = 0

/** Has `main.ts` resize the logo in its pool. */
async function logo(main: Program, width: number): Promise<{ size?: string; error?: string }> {
  const id = ++asked
  main.type(JSON.stringify([id, width]))
  const { id: _, ...outcome } = JSON.parse(await main.waitForLine(`{"id":${id},`, STEP_MS)) as { id: number }
  return outcome
}

/** Limits what a host sends, until the returned function is called. */
function limitRate({ command: [ip = '', ...inHost] }: Host, rate: string): () => void {
  const tc = (words: string): void => void execFileSync(ip, [...inHost, 'tc', 'qdisc', ...words.split(' ')])
  tc(`add dev eth0 root tbf rate ${rate} burst 8k limit 64k`)
  return () => tc('del dev eth0 root')
}

async function finish(main: Program): Promise<void> {
  main.endInput()
  expect((await main.waitForExit(STEP_MS)).code, `stderr: ${main.stderr.join('\n')}`).toBe(0)
}

describe.skipIf(reason !== undefined)(
  `shipping${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: INSTALL_MS },
  () => {
    let bare: string
    const workspaces = { npm: '', pnpm: '' }

    beforeAll(async () => {
      bare = await newProject()
      workspaces.npm = await newWorkspace('npm')
      workspaces.pnpm = await newWorkspace('pnpm')
    }, 2 * INSTALL_MS)
    beforeEach(async () => {
      for (const folder of Object.values(workspaces)) await writeFiles(folder, { 'sizes/index.ts': sizes(1) })
    })
    afterAll(async () => {
      for (const folder of [bare, ...Object.values(workspaces).filter(Boolean).map(dirname)])
        await rm(folder, { recursive: true, force: true })
    })

    test.each(['npm', 'pnpm'] as const)(
      "a workspace in %s's layout runs on the host, and an edit runs beside the old version",
      async (tool) => {
        const workspace = workspaces[tool]
        const hosts = new CodeHosts(['alpha'], { workspace, bare })
        const alpha = await hosts.up('alpha')

        const first = await hosts.start('run', '--ship', 'main.ts', 'alpha')
        expect(await logo(first, 64)).toEqual({ size: '64x32', ...ON_ALPHA })
        expect(await first.waitForLine('shipped version')).toContain('app/data/logo.svg')
        expect(hosts.stored('alpha', `${TREES}/app/package.json`)).toHaveLength(1)
        expect(hosts.stored('alpha', `${TREES}/app/.env`)).toEqual([])
        const { error } = await logo(first, 0)
        expect(error).toContain(`${pathToFileURL(join(workspace, 'sizes/index.ts')).href}:2:24`)
        expect(error).not.toContain('/code/trees/')

        await writeFiles(workspace, { 'sizes/index.ts': sizes(2) })
        const second = await hosts.start('run', '--ship', 'main.ts', 'alpha')
        expect(await logo(second, 64)).toEqual({ size: '128x64', ...ON_ALPHA })
        expect(await second.waitForLine('shipped version')).toContain(': 1 file,')
        expect(await logo(first, 64)).toEqual({ size: '64x32', ...ON_ALPHA })
        // Two versions share one tree of packages.
        expect(hosts.stored('alpha', TREES)).toHaveLength(3)

        for (const main of [first, second]) await finish(main)
        const pids = (): number[] => hosts.machines.network.pidsOn(hosts.host('alpha'))
        await eventually('only the peer is left', () => pids().join() === String(alpha.pid))
      },
    )

    test("a host runs the workspace, and its stacks show the user's paths", async () => {
      const hosts = new CodeHosts(['alpha'], { workspace: workspaces.npm, bare })
      await hosts.up('alpha')
      const main = await hosts.start('run', '--ship', 'main.ts', 'alpha')
      expect(await logo(main, 64)).toEqual({ size: '64x32', ...ON_ALPHA })
      const file = pathToFileURL(join(workspaces.npm, 'sizes/index.ts')).href
      expect((await logo(main, 0)).error).toContain(`${file}:2:24`)
      await finish(main)
    })

    test.each(['sender', 'host'])(
      'a slow upload shows progress, a kill of the %s leaves no half version, and a retry works',
      async (victim) => {
        const hosts = new CodeHosts(['alpha'], { workspace: workspaces.npm, bare })
        await hosts.up('alpha')
        const unlimit = limitRate(hosts.laptop, '2mbit')

        let main = await hosts.start('run', '--ship', 'main.ts', 'alpha')
        await main.waitForLine(/shipping to alpha: \d+% of [\d.]+ Mi?B/, STEP_MS)
        await eventually('files have arrived', () => hosts.laptop.traffic().sentBytes > 1_500_000, STEP_MS)
        hosts.machines.network.killProcesses(victim === 'sender' ? hosts.laptop : hosts.host('alpha'))
        unlimit()
        expect(hosts.stored('alpha', TREES)).toEqual([])

        await main.waitForExit(STEP_MS)
        expect(main.stderr.join('\n')).toMatch(victim === 'host' ? /BootFailed: .*alpha/ : /shipping to alpha/)
        if (victim === 'host') await hosts.up('alpha')
        main = await hosts.start('run', '--ship', 'main.ts', 'alpha')
        expect(await logo(main, 64)).toEqual({ size: '64x32', ...ON_ALPHA })
        expect(hosts.stored('alpha', TREES)).toHaveLength(2)
        await finish(main)
      },
    )

    test('a slow upload can be cancelled, and does not count towards bootTimeoutMs or waitMs', async () => {
      await writeFiles(workspaces.npm, { 'app/impatient.ts': IMPATIENT })
      const hosts = new CodeHosts(['alpha'], { workspace: workspaces.npm, bare })
      await hosts.up('alpha')
      // The whole upload would take two minutes.
      const unlimit = limitRate(hosts.laptop, '500kbit')
      const timeoutMs = deadline(4_000)
      const main = await hosts.start('run', '--ship', 'impatient.ts', String(timeoutMs))
      await main.waitForLine('shipping to alpha', STEP_MS)
      main.type('stop')
      await main.waitForLine('cancelled: true', 5_000)

      const since = performance.now()
      await eventually('both timeouts have passed', () => performance.now() - since > 1.5 * timeoutMs, STEP_MS)
      expect(hosts.stored('alpha', TREES)).toEqual([])
      unlimit()
      await main.waitForLine('resized to 64x32,64x32', STEP_MS)
      await finish(main)
      expect(main.stderr.filter((line) => !/shipp(ing|ed)/.test(line))).toEqual(QUIET)
    })
  },
)
