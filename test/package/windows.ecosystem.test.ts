import { globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import type { UpReport } from '../../cli/commands/up.ts'
import { eventually } from '../support/eventually.ts'
import { fixtureScript, fixtureSource } from '../support/fixture-source.ts'
import { deadline } from '../support/headroom.ts'
import { checkout, execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { hasWine, Wine } from '../support/wine.ts'

const CLI = 'node_modules/greenroom/dist/cli/index.js'
const up = (mesh: string): string[] => [CLI, 'up', '--mesh', mesh, '--listen', '/ip4/127.0.0.1/tcp/0']

describe.runIf(hasWine)(
  'the installed package on node.exe (needs Wine 10 on x64)',
  { timeout: deadline(120_000) },
  () => {
    let project: string
    let wine: Wine
    useRuntimeDir()

    beforeAll(async () => {
      project = await newProject()
      for (const file of ['examples/scene.ts', 'examples/failing.ts', 'test/package/fixtures/windows.ts']) {
        writeFileSync(join(project, basename(file)), fixtureSource(pathToFileURL(join(checkout, file))))
      }
      wine = new Wine(project)
      await wine.install()
    }, INSTALL_MS)

    afterEach(async () => await eventually('no node.exe is left', () => wine.processes().length === 0, 10_000))

    afterAll(() => {
      wine.remove()
      rmSync(project, { recursive: true, force: true })
    })

    const inProfile = (pattern: string): string[] => globSync(join(wine.prefix, 'drive_c/users/*', pattern))

    test('runs two actors that call each other', async () => {
      // On a busy machine, a child in Wine can outlast its grace time, which its parent then logs.
      const output = (await wine.run('scene.ts')).replace(/\n\S+ WARN .* nursery: .*/g, '')
      // A run's progress shows only the start of a value that does not match.
      expect(output, `it wrote ${JSON.stringify(output)}`).toMatch(
        /^Alright.*\nHi my name is donny\nHi my name is gretchen\nCUTTTT.*$/,
      )
    })

    test('cancels all actors when one fails', async () => {
      expect(await wine.run('failing.ts')).toContain('that actor failed hard')
    })

    test('leaves no orphans when the root is killed, even a spinning grandchild', async () => {
      const root = wine.start('windows.ts', 'tree')
      const [, pid] = await root.waitFor(/root (\d+)\s+spinning/)
      expect(wine.processes()).toHaveLength(3)
      await wine.run('-e', `process.kill(${pid}, 'SIGKILL')`)
      await expect.poll(() => wine.processes(), { timeout: deadline(10_000) }).toEqual([])
    })

    test('ends an actor that exceeds its CPU limit', async () => {
      const { code, output } = await wine.start('windows.ts', 'limit').waitForExit()
      expect(output).toMatch(/hog.*limit/)
      expect(code).toBe(1)
    })

    test('founds a named mesh, rejoins it after a reboot and leaves it gracefully', async () => {
      const first = JSON.parse(await wine.run(...up('studio'), '--detach', '--json')) as UpReport
      expect(inProfile('AppData/Local/greenroom/studio.json')).toHaveLength(1)
      expect(await wine.run(CLI, 'members', '--mesh', 'studio', '--json')).toContain(first.id)
      expect(JSON.parse(await wine.run(CLI, 'rotate', '--mesh', 'studio', '--json'))).toMatchObject({
        confirmed: [first.name],
      })
      expect(await wine.run(CLI, 'doctor', '--mesh', 'studio', '--verbose')).toMatch(/^ok +directory/m)
      await wine.run('-e', `process.kill(${first.pid}, 'SIGKILL')`)
      rmSync(inProfile('{Temp,AppData/Local/Temp}/greenroom-user')[0]!, { recursive: true })

      const second = wine.start(...up('studio'))
      await second.waitFor(new RegExp(`${first.id}\\s+rejoined`))
      await wine.run(CLI, 'leave', '--mesh', 'studio')
      expect((await second.waitForExit()).code).toBe(143)
      expect(inProfile('AppData/Local/greenroom/studio*')).toEqual([])
    })

    test("rotates a detached root's log", async () => {
      const first = JSON.parse(await wine.run(...up('talk'), '--detach', '--json')) as UpReport
      await wine.run('-e', `process.kill(${first.pid}, 'SIGKILL')`)
      const [log = ''] = inProfile('AppData/Local/greenroom/talk.kept/host-peer.log')
      writeFileSync(log, 'x'.repeat(8 * 2 ** 20))
      const second = JSON.parse(await wine.run(...up('talk'), '--detach', '--json')) as UpReport
      await wine.run('-e', `process.kill(${second.pid}, 'SIGKILL')`)
      expect(readFileSync(log, 'utf8').slice(0, 1_000)).toContain('is up')
      expect(statSync(`${log}.1`).size).toBe(8 * 2 ** 20)
    })

    // Wine has no junctions, so a root cannot accept a real deployment there.
    test.each(['root', 'child'])("ends a process group's helper with a killed %s", async (victim) => {
      const source = `
      import { spawnGroup } from './node_modules/greenroom/dist/patterns/program/process-group.js'
      const busy = "child_process.spawn(process.execPath, ['-e', 'setTimeout(() => {}, 1e5)'], { stdio: 'ignore' }); console.log('spinning'); for (;;);"
      const { child, ended } = spawnGroup(process.execPath, ['-e', busy], { stdio: 'inherit' })
      console.log('root', process.pid, 'child', child.pid)
      await ended`
      writeFileSync(join(project, 'group.js'), source)
      const root = wine.start('group.js')
      const [, pid] = await root.waitFor(new RegExp(`${victim} (\\d+)`))
      await root.waitFor(/spinning/)
      expect(wine.processes()).toHaveLength(3)
      await wine.run('-e', `process.kill(${pid}, 'SIGKILL')`)
      await expect.poll(() => wine.processes(), { timeout: deadline(10_000) }).toEqual([])
    })

    test('does not stop another program that has the pid of a former peer', async () => {
      const bystander = fixtureScript(new URL('fixtures/bystander.ts', import.meta.url))
      writeFileSync(join(project, 'bystander.js'), bystander)
      expect(await wine.run('bystander.js', CLI)).toBe('still running')
    })

    test('joins a Linux peer by invitation, calls it and is called by it', async () => {
      await using linux = await startProgram(join(project, 'windows.ts'), {
        args: ['serve', 'mixed'],
        fromModules: true,
      })
      const address = (await linux.waitForLine(/^at /)).slice('at '.length)
      const invitation = await execute(
        process.execPath,
        [CLI, 'invite', '--mesh', 'mixed', '--address', address],
        project,
      )
      await wine.run(CLI, 'join', invitation.trim())
      expect(await wine.run('windows.ts', 'call', 'mixed')).toBe('linux win32')
    })
  },
)
