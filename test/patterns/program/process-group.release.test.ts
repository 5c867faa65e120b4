import { realpathSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { isAlive, watchProcesses } from '../../support/process-watcher.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { hasTools } from '../../support/tool.ts'

const ROOT = new URL('fixtures/root.ts', import.meta.url)
const LEAVES_A_HELPER = [process.execPath, '-e', "child_process.spawn('sleep', ['60'], { stdio: 'ignore' }).unref()"]

const runtime = useRuntimeDir()
expectNothingLeft()

async function numberAfter(root: Program, words: string): Promise<number> {
  const line = await root.waitForLine(new RegExp(`^${words} `))
  return Number.parseInt(line.slice(words.length))
}

function afterMount(mount: string): string[] {
  return ['unshare', '--mount', 'sh', '-c', `mount ${mount} && exec "$@"`, 'sh']
}

test.runIf(hasTools('chromium')).each(['child', 'root'])(
  'a detached Chromium ends with a killed %s',
  async (victim) => {
    const processes = watchProcesses()
    const flags = ['--headless', '--no-sandbox', '--remote-debugging-port=0', '--host-resolver-rules=MAP * ~NOTFOUND']
    const args = JSON.stringify([...flags, `--user-data-dir=${runtime.path}/profile`, 'about:blank'])
    const busy = `child_process.spawn('chromium', ${args}, { detached: true, stdio: 'inherit' }); for (;;);`
    const root = await startProgram(ROOT, { args: [process.execPath, '-e', busy] })
    await eventually('it renders', () => processes.list().some(({ command }) => command.includes('=renderer')), 20_000)
    const pids = processes.list().map(({ pid }) => pid)
    process.kill(victim === 'root' ? root.pid : await numberAfter(root, 'child'), 'SIGKILL')
    await eventually('all have ended', () => !pids.some(isAlive))
  },
)

test("a killed root's child gets SIGTERM, but only after an orphaned actor's grace", async () => {
  const script = 'trap "echo terminated; exit" TERM; sleep 60 & echo ready; wait'
  const root = await startProgram(ROOT, { args: ['sh', '-c', script] })
  await Promise.all([root.waitForLine('ready'), root.waitForLine('child')])
  const killedAt = performance.now()
  root.kill()
  await root.waitForLine('terminated')
  expect(performance.now() - killedAt).toBeGreaterThan(400)
})

test('a child without helpers waits for no grace', async () => {
  const root = await startProgram(ROOT, { args: ['true'] })
  expect(await numberAfter(root, 'ended after')).toBeLessThan(400)
})

describe.runIf(whyNoNetwork() === undefined)('helpers end', () => {
  test('without an init that reaps them', async () => {
    const command = ['unshare', '--pid', '--kill-child', '--mount-proc']
    const root = await startProgram(ROOT, { command, args: LEAVES_A_HELPER })
    expect(await numberAfter(root, 'ended after')).toBeLessThan(1_400)
  })

  test('without a shell, and the root says what it cannot do', async () => {
    const command = afterMount(`--bind /dev/null ${realpathSync('/bin/sh')}`)
    const root = await startProgram(ROOT, { command, args: LEAVES_A_HELPER })
    await root.waitForLine('/bin/sh cannot watch it')
    expect((await root.waitForExit()).code).toBe(0)
  })

  test('without /proc', async () => {
    const root = await startProgram(ROOT, { command: afterMount('-t tmpfs none /proc'), args: LEAVES_A_HELPER })
    expect((await root.waitForExit()).code).toBe(0)
  })
})
