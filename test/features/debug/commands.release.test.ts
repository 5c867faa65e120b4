import { execFileSync } from 'node:child_process'
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { joinMesh, observeMesh, waitForActor } from '../../../index.ts'
import { greenroom, startGreenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { readAll, untilRecorded } from '../history/support.ts'
import { halt, pid, price, spin, wait } from './fixtures/shop.ts'
import { connectDevTools } from './support/devtools.ts'
import { GREENROOM, Session } from './support/session.ts'
import { serve } from './support/serve.ts'

/** The timeout of a call that pauses. It runs until the debugger has dialled the caller and told it of the pause. */
const TIMEOUT_MS = deadline(3_000)

const hasPort = (id: number): boolean => execFileSync('ss', ['-ltnp'], { encoding: 'utf8' }).includes(`pid=${id},`)

describe.skipIf(process.platform !== 'linux')('debugging a running program', { timeout: deadline(60_000) }, () => {
  const directory = useRuntimeDir()
  expectNothingLeft()
  const debug = (name: string): Session => new Session(directory.path, [...GREENROOM, 'debug', name])

  test.each(['process', 'thread'])('ends an endless expression in an idle %s that was paused', async (method) => {
    await using served = await serve(method)
    using session = debug('miner')
    await session.see(/miner>$/)
    const paused = await session.type('pause', /paused[^]*miner>$/)
    expect(await session.type('while (true) {}')).toContain('terminated')
    expect(paused).toContain('None of your code is running')
    expect(await session.type('this === globalThis')).toContain('\ntrue\n')
    await session.type('quit', /exit code 0/)
    expect(await served.miner.run(price, 'tea')).toBe(3)
  })

  test('records each expression of a pause once, even if the actor never resumes', async () => {
    await using served = await serve('history')
    const id = await served.miner.run(pid)
    using session = debug('miner')
    await session.see(/miner>$/)
    for (const code of ['count = 7', 'count = 99']) {
      const halted = served.miner.run(halt, 0).catch(() => {})
      await session.see(/paused[^]*miner>$/)
      await session.type(code)
      if (code === 'count = 7') await session.type('c', /running[^]*miner>$/)
      else process.kill(id, 'SIGKILL')
      await halted
    }
    await served.program.waitForExit()
    const { entries } = await readAll({ mesh: 'default', types: ['act'] })
    expect(entries).toMatchObject(
      ['prompt', 'evaluate count = 7', 'evaluate count = 99'].map((what) => ({ what, by: entries[0]!.by })),
    )
  })

  test('keeps a paused root in the mesh', async () => {
    await using _served = await serve()
    using session = debug('director')
    await session.see(/director>$/)
    const halted = (await waitForActor('director')).with({ timeoutMs: TIMEOUT_MS }).run(halt, 0)
    await session.see(/paused[^]*director>$/)
    // Twice the time after which a silent root is declared dead.
    await delay(Math.max(5_000, TIMEOUT_MS))
    await using mesh = await observeMesh()
    expect((await mesh.members()).map(({ status }) => status)).toEqual(['up', 'up', 'up'])
    await session.type('quit', /exit code/)
    await session.expectExit(0)
    expect(await halted).toBe(2)
  })

  test('--stuck interrupts a spinning root and closes its inspector, but signals none that it could harm', async () => {
    const start = async (name: string): Promise<Program> => {
      const root = await startProgram(new URL('fixtures/stuck-root.ts', import.meta.url), { args: [name] })
      await root.waitForLine(/spinning|waiting/, 20_000)
      return root
    }
    const names = ['busy', 'waiting', 'unhandled']
    // Another root on the machine soon declares the spinning one dead.
    await using other = await joinMesh({ mesh: 'busy', history: true })
    const roots = await Promise.all(names.map(start))
    try {
      await untilRecorded({ types: ['down'], timeoutMs: 500 })
      const [busy, waiting, unhandled] = await Promise.all(
        names.map(async (name) => await greenroom('debug', '--stuck', name, '--mesh', name)),
      )
      expect(busy).toMatchObject({ code: 0, stderr: QUIET })
      expect(busy?.stdout).toMatch(/spin +\S+shop.ts:\d+[^]*label = 'busy'/)
      const [, port] = /127.0.0.1:(\d+)/.exec(roots[0]!.stderr.join())!
      expect(execFileSync('ss', ['-ltnpH', `sport = ${port}`], { encoding: 'utf8' })).not.toContain(
        `pid=${roots[0]!.pid},`,
      )
      expect(waiting).toMatchObject({ code: 1, stderr: expect.stringContaining('uses no CPU') })
      expect(unhandled).toMatchObject({ code: 1, stderr: expect.stringContaining('could end it') })
      expect(roots.map((root) => isAlive(root.pid))).toEqual([true, true, true])
    } finally {
      for (const root of roots) root.kill('SIGKILL')
      for (const root of roots) await root.waitForExit()
    }
    await other.leave()
    // Reading also removes the rendezvous entries of the killed roots.
    const acts = await Promise.all(names.map((mesh) => readAll({ mesh, types: ['act'] })))
    expect(acts.flatMap(({ entries }) => entries)).toMatchObject([
      { act: 'debug', what: 'stuck', subject: { name: 'busy' } },
    ])
  })

  test('the prompt interrupts a spinning thread, and can end its loop', async () => {
    await using served = await serve('thread')
    const spun = served.miner.with({ timeoutMs: deadline(15_000) }).run(spin, 'done')
    await served.program.waitForLine('spinning')
    using session = debug('miner')
    await session.see(/paused[^]*miner>$/)
    await session.type('state.isDone = true')
    await session.type('quit', /exit code 0/)
    expect(await spun).toBe('done')
    expect((await greenroom('debug', '--stuck', 'miner')).stdout).toContain('is not running your code')
  })

  test('attach serves a debugger, and the actor opens no port', async () => {
    await using served = await serve()
    const id = await served.miner.run(pid)
    const attach = await startGreenroom('attach', 'miner', '--json')
    const { url } = JSON.parse(await attach.waitForLine('address', 20_000)) as { url: string }
    const client = await connectDevTools(url)
    const halted = served.miner.with({ timeoutMs: TIMEOUT_MS }).run(halt, 0)
    expect(await client.untilPaused()).toContain('shop.ts')
    expect([hasPort(attach.pid), hasPort(id)]).toEqual([true, false])
    await client.evaluate('count = 8')
    await delay(TIMEOUT_MS + 200)
    await client.send('Debugger.resume')
    expect(await halted).toBe(16)
    client.close()
    expect((await attach.waitForExit()).code).toBe(0)
  })

  test("attach stops at breakpoint() in the caller's frame", async () => {
    await using served = await serve()
    const attach = await startGreenroom('attach', 'miner', '--json')
    const { url } = JSON.parse(await attach.waitForLine('address', 20_000)) as { url: string }
    const client = await connectDevTools(url)
    const waited = served.miner.run(wait, 0)
    waited.catch(() => {})
    expect(await client.untilPaused()).toContain('shop.ts')
    await client.evaluate('basket.apples = 8')
    await client.send('Debugger.resume')
    expect(await waited).toBe('8 apples')
    client.close()
    expect((await attach.waitForExit()).code).toBe(0)
  })

  test('profile and heap write private files in the standard formats', async () => {
    await using served = await serve()
    const [profile, heap] = [join(directory.path, 'a.cpuprofile'), join(directory.path, 'a.heapsnapshot')]
    expect(await greenroom('heap', 'miner', '-o', heap)).toEqual({ code: 0, stdout: heap, stderr: QUIET })
    expect((await greenroom('heap', 'miner', '-o', heap)).stderr).toContain('already exists')
    expect((await greenroom('heap', 'director')).stderr).toContain('--force')
    expect((JSON.parse(readFileSync(heap, 'utf8')) as { strings: string[] }).strings.includes('shop#price')).toBe(true)
    served.miner.run(spin, '').catch(() => {})
    await served.program.waitForLine('spinning')
    expect((await greenroom('profile', 'miner', '--for', '300ms', '-o', profile)).stderr).toEqual(QUIET)
    const { nodes } = JSON.parse(readFileSync(profile, 'utf8')) as { nodes: { callFrame: { functionName: string } }[] }
    expect(nodes.map(({ callFrame }) => callFrame.functionName)).toContain('spin')
    expect([profile, heap].map((file) => statSync(file).mode & 0o777)).toEqual([0o600, 0o600])
  })
})
