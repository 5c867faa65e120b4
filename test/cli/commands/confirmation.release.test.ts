import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import type { Ran } from '../support/greenroom.ts'

const dir = useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: deadline(600_000) }
/** The peer id of a member that is not running. */
const ABSENT = '12D3KooWSvJCWnWCcqdn4dBEPAmPC4WvWmeHKXHJKS8gd53EgTi4'

/** A machine with its own files. */
function machine(name: string) {
  const file = new URL('../../../cli/index.ts', import.meta.url)
  const env = { XDG_RUNTIME_DIR: join(dir.path, name), XDG_STATE_HOME: join(dir.path, name, 'state') }
  mkdirSync(env.XDG_RUNTIME_DIR, { mode: 0o700 })
  const start = async (...args: string[]): Promise<Program> =>
    await startProgram(file, { args, env: { ...env, GREENROOM_MESH: 'studio' } })
  const run = async (...args: string[]): Promise<Ran> => {
    const program = await start(...args)
    const { code } = await program.waitForExit(60_000)
    return { code, stdout: program.stdout.join('\n'), stderr: program.stderr.join('\n') }
  }
  const up = async (...flags: string[]): Promise<Program> => {
    const peer = await start('up', '--name', name, '--listen', '/ip4/127.0.0.1/tcp/0', ...flags)
    await peer.waitForLine(ROOT_IS_UP, 30_000)
    return peer
  }
  const invite = async (): Promise<string> => {
    const [address] = /\/ip4\/127\.0\.0\.1\/tcp\/\d+/.exec((await run('members', '--json')).stdout)!
    return (await run('invite', '--address', address)).stdout
  }
  /** Revokes, bans, unbans and rotates. */
  const change = async (...flags: string[]): Promise<Ran[]> => {
    const { id } = JSON.parse((await run('grant', ABSENT, 'see', '--json')).stdout) as { id: string }
    const results: Ran[] = []
    for (const args of [['revoke', id], ['ban', ABSENT], ['unban', ABSENT], ['rotate']])
      results.push(await run(...args, ...flags))
    return results
  }
  return { run, up, invite, change }
}

async function stop(peer: Program): Promise<void> {
  for (const signal of ['SIGCONT', 'SIGTERM'] as const) peer.kill(signal)
  await peer.waitForExit()
}

function expectAll(results: readonly Ran[], code: number, stderr: RegExp): void {
  expect(results).toMatchObject(results.map(() => ({ code, stderr: expect.stringMatching(stderr) })))
}

test('changes succeed while no root runs', LONG, async () => {
  const [server, laptop] = [machine('server'), machine('laptop')]
  await using peer = await server.up()
  await laptop.run('join', await server.invite())
  await stop(peer)
  for (const where of [laptop, server])
    expectAll(await where.change(), 0, /only stored on this machine: no running root/)
})

test('changes exit with 3 while the only root is frozen, here or on another machine', LONG, async () => {
  const [server, laptop] = [machine('server'), machine('laptop')]
  await using peer = await server.up()
  await laptop.run('join', await server.invite())
  peer.kill('SIGSTOP')
  const [here, there] = await Promise.all([server.change(), laptop.change('--json')])
  expectAll(here, 3, /no root has confirmed this.*server.* did not answer/)
  expectAll(there, 3, /"code":"NOT_CONFIRMED"/)
  for (const { stdout } of there)
    expect(JSON.parse(stdout)).toMatchObject({ confirmed: [], unconfirmed: [expect.anything()] })
  expect(await server.run('revoke', 'a-guest')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/server .* could not be asked/),
  })
  await stop(peer)
})

test('changes that one root confirms succeed, and name a root that was declared dead', LONG, async () => {
  const [server, remote, laptop] = [machine('server'), machine('remote'), machine('laptop')]
  await using peer = await server.up()
  await using frozen = await remote.up('--join', await server.invite())
  frozen.kill('SIGSTOP')
  await eventually('the verdict', async () => /remote .* is dead/.test((await server.run('events')).stdout), 60_000)
  // This machine has never seen that root.
  await laptop.run('join', await server.invite())
  expectAll(await laptop.change(), 0, /not confirmed yet by remote\b/)
  await Promise.all([stop(peer), stop(frozen)])
})

test('a ban of the only root succeeds, and so does lifting it', LONG, async () => {
  const server = machine('server')
  await using peer = await server.up()
  for (const act of ['ban', 'unban']) expect(await server.run(act, 'server')).toMatchObject({ code: 0 })
  await stop(peer)
})
