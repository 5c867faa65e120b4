import { join } from 'node:path'
import { expect, test } from 'vitest'
import { joinMesh, moveOnAfter, openNursery, readHistory, waitForActor } from '../../../index.ts'
import { type ChaosReport, runChaos } from '../../../testing/index.ts'
import { greenroom, startGreenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { releasedBuild } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { echo, RESTART, staff } from './fixtures/staff.ts'

useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: 120_000 }
const STUDIO = { mesh: 'studio', name: 'home', profile: 'lan' } as const
const UP = 'up --mesh studio --name berlin --listen /ip4/127.0.0.1/tcp/0 --allow-spawn'.split(' ')
const chaos = (flags: string): string[] => `chaos --mesh studio ${flags}`.split(' ')

async function up(starting: Promise<Program>): Promise<AsyncDisposable> {
  const peer = await starting
  await peer.waitForLine('is up', 30_000)
  return {
    [Symbol.asyncDispose]: async () => {
      peer.kill('SIGTERM')
      await peer.waitForExit()
    },
  }
}

async function recordedFaults(): Promise<string[]> {
  const items = await Array.fromAsync(readHistory({ types: ['act'] }))
  return items.flatMap((item) => ('missing' in item ? [] : `${item.what} ${item.subject?.name}`))
}

test('a run injects what its dry run planned, records it and reports recovery times', LONG, async () => {
  await using _home = await joinMesh({ ...STUDIO, allowChaos: true, history: true })
  await openNursery(async (nursery) => {
    const { id } = await nursery.startActor('clerk')
    const flags = '--seed 0 --for 1m --pause 2m --where name=clerk --kinds kill'
    const plan = JSON.parse((await greenroom(...chaos(`${flags} --dry-run --json`))).stdout) as ChaosReport
    expect(plan).toMatchObject({ seed: 0, schedule: [{ kind: 'kill', target: 'clerk' }], results: [] })
    expect(await recordedFaults()).toEqual([])
    const { code, stdout } = await greenroom(...chaos(flags))
    expect(stdout).toMatch(new RegExp(`kill clerk +[\\d.]+ m?s +clerk \\(${id.slice(-8)}\\)\nseed 0: 1 recovered`))
    expect(code).toBe(0)
    expect(await recordedFaults()).toEqual(['kill clerk'])
    nursery.cancel()
  }, RESTART)
})

test.each(['freeze', 'partition'])('a %s undoes itself after the command is killed', LONG, async (kind) => {
  await using _berlin = await up(startGreenroom(...UP, '--allow-chaos'))
  await using _home = await joinMesh({ ...STUDIO, allowChaos: true })
  await openNursery(async (nursery) => {
    const clerk = await nursery.startActor('clerk', { modules: [staff], on: 'berlin' })
    await clerk.run(echo, 'hi')
    // The command may ask either root for the members.
    await waitForActor('clerk')
    const target = kind === 'freeze' ? 'clerk' : 'berlin'
    const command = await startGreenroom(
      ...chaos(`--seed 1 --for 3s --max-fault 10m --kinds ${kind} -w name=${target}`),
    )
    await command.waitForLine(`${kind} ${target}`)
    command.kill()
    await command.waitForExit()
    await eventually('clerk is silent', async () => (await moveOnAfter(300, () => clerk.run(echo, 'hi'))).cancelled)
    expect(await clerk.run(echo, 'hi')).toBe('hi')
    nursery.cancel()
  })
})

test('Ctrl-C prints the report so far, and a fault without recovery exits with 1', LONG, async () => {
  await using _berlin = await up(startGreenroom(...UP, '--allow-chaos'))
  const command = await startGreenroom(...chaos('--seed 1 --max-fault 10ms'))
  await command.waitForLine('fault 1 of')
  command.kill('SIGINT')
  expect((await command.waitForExit()).code).toBe(130)
  expect(command.stdout.join('\n')).toMatch(/freeze berlin.*\nseed 1: 1 /)
  const killed = await greenroom(...chaos('--kinds kill --kill-roots --pause 2m --recover-within 200ms'))
  expect(killed).toMatchObject({ code: 1, stdout: expect.stringContaining('1 unrecovered') })
  // The next start removes the killed peer's files.
  await using _restarted = await up(startGreenroom(...UP))
})

test('roots without allowChaos, and of the first release, take no fault', LONG, async () => {
  await using _berlin = await up(
    startProgram(join(await releasedBuild(), 'cli/index.ts'), { args: UP, fromModules: true }),
  )
  {
    await using _home = await joinMesh(STUDIO)
    expect(await greenroom(...chaos('--seed 1'))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('--allow-chaos'),
    })
    const home = await waitForActor('home')
    for (const name of ['chaosFault', 'chaosLinks'])
      await expect(home.call(`greenroom#${name}`, 'freeze', home.id, 1)).rejects.toThrow('takes no faults')
  }
  await using _home = await joinMesh({ ...STUDIO, allowChaos: true })
  await openNursery(async (nursery) => {
    const { id } = await nursery.startActor('clerk', { on: 'berlin' })
    await expect(runChaos()).rejects.toMatchObject({ code: 'NO_CHAOS_TARGET' })
    await expect((await waitForActor('home')).call('greenroom#chaosFault', 'kill', id, 0)).rejects.toThrow('own host')
    nursery.cancel()
  })
})

test.each(['--seed x', '--kinds flood', '--max-fault 1h'])('%s is a usage error', async (flags) => {
  expect(await greenroom(...chaos(flags))).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(flags.split(' ')[0]!),
  })
})
