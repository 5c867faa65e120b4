import { spawn, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { isRunning } from '../../../node/system/platform.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { execute, INSTALL_MS } from '../../support/installed.ts'
import { Machine } from '../../support/machine.ts'
import { Mount } from '../../support/mount.ts'
import { QUIET } from '../../support/quiet.ts'
import { lastReleaseBuild } from '../../support/last-release.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { expectMembers, secretOf, STOLEN } from '../support/reboot.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const UP = ['up', '--listen', '/ip4/127.0.0.1/tcp/0']
const CRON = { env: { XDG_RUNTIME_DIR: undefined } }
const canMount = spawnSync('unshare', ['--mount', 'true']).status === 0

const machine = (name: string): Machine => new Machine(join(runtime.path, name))
/** A command prefix that runs `script` in a private mount namespace first. */
const mounting = (script: string): string[] => ['unshare', '--mount', 'sh', '-ec', `${script}; exec "$@"`, 'sh']

describe('a founder', () => {
  test('says whether it founded or rejoined, and leaves no file when it leaves', async () => {
    const a = machine('a')
    const first = await a.start(...UP)
    await first.waitForLine("founded a new mesh 'studio'")
    first.kill()
    await first.waitForExit()
    expect(await a.run(...UP, '--detach')).toContain("rejoined mesh 'studio'")
    await a.run('leave')
    expect(readdirSync(a.state)).toEqual([])
    expect(await a.run(...UP, '--detach')).toContain("founded a new mesh 'studio'")
    await a.run('leave')
  })

  test('recreates its runtime files after a logout, and a cron job finds it meanwhile', async () => {
    const a = machine('a')
    const cron = a.with(CRON)
    const peer = await a.up('a')
    const secret = secretOf(a)
    renameSync(join(a.home, 'run'), join(a.home, 'gone'))
    rmSync(join(a.home, 'gone'), { recursive: true })
    expect(await cron.members()).toEqual(['a'])
    expect(await cron.fail(...UP)).toContain(`process ${peer.pid} is the resident root`)

    mkdirSync(join(a.home, 'run'))
    const files = ['secret', 'host-peer.json', `roots/${peer.id}.json`]
    await eventually('the files are back', () => files.every((file) => existsSync(join(a.runtime, file))), 10_000)
    expect(secretOf(a)).toBe(secret)
    await peer.stop()
  })

  test('that cron started is found and stopped from a session', async () => {
    const a = machine('a')
    const peer = await a.with(CRON).up('a')
    expect(await a.members()).toEqual(['a'])
    await a.run('leave')
    expect((await peer.program.waitForExit()).code).toBe(143)
  })

  test.each(['studio.json', 'studio.ledger.json'])(
    'keeps its secret by following the advice on a damaged %s',
    async (name) => {
      const a = machine('a')
      await (await a.up('a')).stop()
      const secret = secretOf(a)
      a.clearRuntime()
      const file = join(a.state, name)
      writeFileSync(file, '{"sec')
      const error = await a.fail(...UP)
      expect(error).toContain(file)
      expect(error).toContain('move it aside')
      renameSync(file, `${file}.damaged`)
      await (await a.up('a')).stop()
      expect(secretOf(a)).toBe(secret)
    },
  )

  test("of mesh 'studio.ledger' does not touch the ledger of mesh 'studio'", async () => {
    const a = machine('a')
    for (const founded of [true, false])
      for (const one of [a, a.with({ env: { GREENROOM_MESH: 'studio.ledger' } })]) {
        const peer = await one.up('a')
        expect(peer.founded).toBe(founded)
        await peer.stop()
        a.clearRuntime()
      }
  })

  test.runIf(canMount)(
    'runs with a read-only state directory, and warns unless the mesh is saved (needs root)',
    async () => {
      const a = machine('a')
      const state = join(a.home, 'state')
      mkdirSync(state)
      const sandboxed = a.with({ command: mounting(`mount --bind -o ro '${state}' '${state}'`) })
      const first = await sandboxed.up('a')
      await first.program.waitForLine(/may not survive a reboot.*XDG_STATE_HOME/)
      await first.stop()
      await (await a.up('a')).stop()
      a.clearRuntime()
      const saved = await sandboxed.up('a')
      expect(saved.id).toBe(first.id)
      await saved.stop()
      expect(saved.program.stderr).toEqual(QUIET)

      const secret = secretOf(a)
      await sandboxed.run('rotate')
      await sandboxed.run('ban', STOLEN)
      expect(secretOf(a)).not.toBe(secret)
      const renamed = await sandboxed.up('b')
      await renamed.stop()
      await (await a.up('a')).stop()
      a.clearRuntime()
      const writable = await a.up('b')
      expect(writable.id).toBe(renamed.id)
      expect(secretOf(a)).not.toBe(secret)
      expect(await a.run('ban', '--json')).toContain(STOLEN)
      await writable.stop()
    },
  )

  test('runs with a state directory that others can read, saves nothing there, and names the cure', async () => {
    const a = machine('a')
    mkdirSync(a.state, { recursive: true })
    chmodSync(a.state, 0o755)
    const peer = await a.up('a')
    await peer.program.waitForLine(/may not survive a reboot.*chmod 700/)
    await peer.stop()
    expect(readdirSync(a.state).filter((name) => name.endsWith('.json'))).toEqual([])
  })
})

describe('with the last release on the same machine', () => {
  let build: string
  beforeAll(async () => {
    build = await lastReleaseBuild()
  }, INSTALL_MS)

  test.each(['old', 'new'])(
    'the %s build founds, and the other meets it across a rotation and a ban',
    async (first) => {
      const a = machine('a')
      const [founder, other] = first === 'old' ? [a.with({ build }), a] : [a, a.with({ build })]
      const peer = await founder.up('a')
      expect(await other.fail(...UP)).toMatch(new RegExp(`process ${peer.pid} is the resident root`))
      for (const one of [other, founder])
        expect(JSON.parse(await one.run('rotate', '--json'))).toMatchObject({ confirmed: ['a'] })
      await other.run('ban', STOLEN)
      expect(await founder.run('ban', '--json')).toContain(STOLEN)
      await machine('b').run('join', await other.invite(peer, '--uses', '1'))
      await other.run('leave')
      await peer.program.waitForExit()
      expect(readdirSync(a.state)).toEqual([])
    },
  )
})

describe('a mesh that is only in the runtime folder', () => {
  /** Runs a step while the state directory is unusable, so that it stores what 0.1.0 did. */
  async function withoutState(one: Machine, step: () => Promise<void>): Promise<void> {
    mkdirSync(one.state, { recursive: true })
    chmodSync(one.state, 0o755)
    await step()
    expect(readdirSync(one.state).filter((name) => name.endsWith('.json'))).toEqual([])
    chmodSync(one.state, 0o700)
  }

  test('opens beside another of the same name, and leaving one keeps the other', async () => {
    const a = machine('a')
    const machines = [a, a.with(CRON)]
    await withoutState(a, async () => {
      for (const [i, one] of machines.entries()) await (await one.up(`peer${i}`)).stop()
    })
    const peers = []
    for (const [i, one] of machines.entries()) peers.push(await one.up(`peer${i}`))
    for (const [i, one] of machines.entries()) expect(await one.members()).toEqual([`peer${i}`])
    await a.with(CRON).run('leave')
    expect(await a.members()).toEqual(['peer0'])
    for (const peer of peers) await peer.stop()
  })

  test.runIf(canMount)("is the session's, even if a cron job is first to migrate it (needs root)", async () => {
    const a = machine('a')
    await withoutState(a, async () => await (await a.up('a')).stop())
    const secret = secretOf(a)
    const session = `/run/user/${process.getuid?.()}`
    const command = mounting(`mount -t tmpfs none /run; mkdir -p ${session}; mount --bind '${a.home}/run' ${session}`)
    await (await a.with({ ...CRON, command }).up('a')).stop()
    a.clearRuntime()
    await (await a.up('a')).stop()
    expect(secretOf(a)).toBe(secret)
  })
})

describe('in a container', () => {
  const mountSecret = (content: string | Buffer): string => new Mount(join(runtime.path, 'mount'), content).file

  test("the manifest's init container repairs a volume that fsGroup has widened", async () => {
    const manifest = readFileSync(new URL('../../../examples/deploy/kubernetes.yaml', import.meta.url), 'utf8')
    const init = /\[sh, -c, '(.*)'\]/.exec(manifest)![1]!.replaceAll('/var/lib/greenroom', '.')
    const pod = machine('volume').with({ env: { XDG_STATE_HOME: join(runtime.path, 'volume/run/state') } })
    const first = await pod.up('rex')
    first.program.kill()
    await first.program.waitForExit()
    await execute('sh', ['-c', 'chmod -R g+rwX . && find . -type d -exec chmod g+s {} +'], pod.home)
    expect(await pod.fail(...UP)).toContain('run chmod')
    await execute('sh', ['-c', init], pod.home)
    const second = await pod.up('rex')
    expect(second).toMatchObject({ id: first.id, founded: false })
    await second.stop()
  })

  test('a mounted secret works by variable or by link, and a rotation leaves it alone', async () => {
    const secret = randomBytes(32)
    const file = mountSecret(secret)
    const command = canMount ? mounting(`mount --bind -o ro '${runtime.path}/mount' '${runtime.path}/mount'`) : []
    const a = machine('a').with({ command, env: { GREENROOM_SECRET_FILE: file } })
    const first = await a.up('a')
    const b = machine('b').with({ command, env: { GREENROOM_JOIN: first.addresses[0] } })
    mkdirSync(b.runtime, { recursive: true, mode: 0o700 })
    symlinkSync(file, join(b.runtime, 'secret'))
    const second = await b.up('b')
    await b.run('rotate')
    for (const one of [a, b]) await expectMembers(one, 'a', 'b')
    expect(secretOf(b)).toBe(secret.toString('hex'))
    await eventually('the new secret is saved', () => secretOf(a) !== secretOf(b))
    await Promise.all([first.stop(), second.stop()])
    expect([...first.program.stderr, ...second.program.stderr]).toEqual(QUIET)
  })

  test.each(['hex', 'base64'] as const)('a mounted secret may be in %s', async (encoding) => {
    const secret = randomBytes(32)
    const a = machine('a').with({
      env: { GREENROOM_SECRET_FILE: mountSecret(`\uFEFF${secret.toString(encoding)}\r\n`) },
    })
    await (await a.up('a')).stop()
    expect(secretOf(a)).toBe(secret.toString('hex'))
  })

  test('a mounted secret that is of another mesh, writable by others or missing is an error', async () => {
    await (await machine('a').up('a')).stop()
    const file = mountSecret(randomBytes(32))
    const a = machine('a').with({ env: { GREENROOM_SECRET_FILE: file } })
    expect(await a.fail(...UP)).toContain('with another secret')
    chmodSync(file, 0o666)
    expect(await a.fail(...UP)).toContain('chmod go-w')
    rmSync(file)
    expect(await a.fail(...UP)).toContain('check that it is mounted')
  })
})

describe('leave on a system that has ps instead of /proc', () => {
  const nodeArgs = ['--import', "data:text/javascript,Object.defineProperty(process,'platform',{value:'darwin'})"]
  const anHourAgo = new Date(Date.now() - 3_600_000)

  test.each([true, false])('stops the peer (start time recorded: %s)', async (isRecorded) => {
    const mac = machine('mac').with({ nodeArgs })
    const peer = await mac.up('mac')
    const lock = join(mac.runtime, 'host-peer.json')
    expect(Number((JSON.parse(readFileSync(lock, 'utf8')) as { startedAt: string }).startedAt)).toBeGreaterThan(
      anHourAgo.getTime(),
    )
    if (!isRecorded) writeFileSync(lock, JSON.stringify({ pid: peer.pid, startedAt: null }))
    await mac.run('leave')
    expect((await peer.program.waitForExit()).code).toBe(143)
  })

  test.each([true, false])('does not signal a reused pid (start time recorded: %s)', async (isRecorded) => {
    const mac = machine('mac').with({ nodeArgs })
    const bystander = spawn('sleep', ['60'])
    const exited = once(bystander, 'exit')
    const lock = join(mac.runtime, 'host-peer.json')
    mkdirSync(mac.runtime, { recursive: true, mode: 0o700 })
    const startedAt = isRecorded ? String(anHourAgo.getTime()) : null
    writeFileSync(lock, JSON.stringify({ pid: bystander.pid, startedAt }), { mode: 0o600 })
    utimesSync(lock, anHourAgo, anHourAgo)
    await mac.run('leave')
    expect(isRunning(bystander.pid!, null)).toBe(true)
    bystander.kill()
    await exited
  })
})
