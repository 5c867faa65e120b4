// What the open runs of workflows mean for deploys and rollbacks.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { findActors, joinMesh } from '../../index.ts'
import { greenroom } from '../cli/support/greenroom.ts'
import { ChangingShop } from '../durable/workflow/changing-shop.ts'
import { declare, until } from '../durable/workflow/support.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command as withoutTrial, rows, startCommand } from './support.ts'

vi.setConfig({ testTimeout: deadline(120_000) })

const studio = useStudio()
const order = declare('order', async () => {})
const LOST = /open runs: order \(1\).*--ignore-runs/
let shop: ChangingShop

beforeEach(() => {
  shop = new ChangingShop(studio.folder)
})

/** `--trial 0` would leave the check out. */
async function command(code: number, ...args: string[]) {
  return await withoutTrial(
    code,
    ...args,
    ...(args[0] === 'deploy' && !args.includes('--rollback') ? ['--trial', '1ms'] : []),
  )
}

async function startRun(): Promise<void> {
  await order.get('17').start()
  await until(order.get('17'), 'waiting')
}

async function finishRun(): Promise<void> {
  await order.get('17').signal('approval', 'yes')
  expect(await order.get('17').result()).toBe('yes')
}

async function refusalOf(...args: string[]): Promise<string> {
  return (await command(1, 'deploy', ...args)).stderr
}

async function versions(): Promise<unknown[]> {
  return (await rows()).map(({ version }) => version)
}

describe('a deployed file', () => {
  beforeEach(async () => await hostHere(studio))

  test('is rolled back to code that an open run does not fit only with --ignore-runs', async () => {
    await command(0, 'deploy', shop.write({ order: ['charge'] }), '--on', 'alpha')
    const first = await versions()
    await command(0, 'deploy', shop.write({ order: ['fraud', 'charge'] }))
    const second = await versions()
    await startRun()
    expect(await refusalOf('shop', '--rollback')).toMatch(/"17" of order .*--ignore-runs/s)
    expect(await versions()).toEqual(second)
    await command(0, 'deploy', 'shop', '--rollback', '--ignore-runs')
    expect(await versions()).toEqual(first)
    expect(shop.effects()).toEqual(['fraud', 'charge'])
  })

  test('is not checked with --trial 0, unless that is only remembered', async () => {
    await withoutTrial(0, 'deploy', shop.write({ order: ['charge'] }), '--on', 'alpha')
    await startRun()
    const changed = shop.write({ order: ['fraud', 'charge'] })
    expect(await greenroom('deploy', changed, '--mesh', 'studio')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('--ignore-runs'),
    })
    await withoutTrial(0, 'deploy', changed)
  })

  test('cannot lose or rename a workflow until its runs have ended', async () => {
    await command(0, 'deploy', shop.write({}), '--on', 'alpha')
    await command(0, 'deploy', shop.write({ order: [] }))
    await startRun()
    expect(await refusalOf('shop', '--rollback')).toMatch(LOST)
    expect(await refusalOf(shop.write({ purchase: [] }))).toMatch(LOST)
    expect(await refusalOf(shop.write({}), '--stop-first')).toMatch(LOST)
    await finishRun()
    await command(0, 'deploy', shop.file)
  })

  test('can lose a workflow that another deployment serves, and is not blocked by runs that nobody served', async () => {
    await command(0, 'deploy', shop.write({ order: [] }), '--on', 'alpha')
    await command(0, 'deploy', shop.file, '--on', 'alpha', '--name', 'worker')
    await startRun()
    await command(0, 'deploy', shop.write({ other: [] }))
    expect(await refusalOf(shop.file, '--name', 'worker')).toMatch(LOST)
    await command(0, 'deploy', shop.file, '--name', 'worker', '--ignore-runs')
    await command(0, 'deploy', shop.write({ other: ['new'] }), '--name', 'worker')
  })

  test('is reverted after a failed trial, whatever runs that release has begun', async () => {
    await command(0, 'deploy', shop.write({ order: ['charge'] }), '--on', 'alpha')
    const first = await versions()
    const deploying = startCommand('deploy', shop.write({ order: ['fraud'] }), '--trial', '5m', '--revert')
    await deploying.waitForLine(/now runs/, 30_000)
    await startRun()
    await command(0, 'call', 'shop', 'changing#crash')
    expect(await deploying.waitForExit(60_000)).toMatchObject({ code: 1 })
    expect(await versions()).toEqual(first)
  })

  test('says so if only some runs could be checked, and so does runs check', async () => {
    await command(0, 'deploy', shop.write({ order: [] }), '--on', 'alpha')
    await startRun()
    const file = shop.write({ order: ['hang'] })
    const [deployed, checked] = await Promise.all([
      command(0, 'deploy', file),
      command(6, 'runs', 'check', file, '--json', '--timeout', `${Math.ceil(deadline(5_000))}ms`),
    ])
    expect(deployed.stderr).toContain('only some open runs')
    expect(JSON.parse(checked.stdout)).toMatchObject({ verdict: 'incomplete', replayed: 0 })
  })
})

describe('a deployed folder', () => {
  test('may join late under a name of its own, but cannot lose a workflow, also under grants', async () => {
    await studio.laptop.leave()
    studio.laptop = await joinMesh({
      mesh: 'studio',
      name: 'alpha',
      profile: 'lan',
      allowCode: true,
      grants: 'required',
    })
    const options = { name: 'web' }
    await command(0, 'deploy', shop.writeProgram({ order: [] }, { options }), '--on', 'alpha')
    await eventually('it serves', () => findActors({ where: { groups: ['entity:order'] } }).length > 0, 30_000)
    await command(0, 'call', 'web', 'order#start', '"17"')
    await command(0, 'deploy', shop.writeProgram({ order: [] }, { options, delayMs: 3_000 }))
    expect(await refusalOf(shop.writeProgram({ order: ['new'] }, { options, delayMs: 2_000 }))).toMatch(
      /exited with code 1\n +the run "17" of order.*\n +With --ignore-runs.*(?!\n )$/m,
    )
    expect(await refusalOf(shop.writeProgram({}, { options }), '--start-timeout', '5s')).toMatch(LOST)
  })
})

describe('the first of two hosts', () => {
  async function deployOnBoth(): Promise<void> {
    const store = `GREENROOM_STORE=sqlite:${join(studio.folder, 'shop.db')}`
    await command(0, 'deploy', shop.write({ order: [] }), '--on', 'alpha', 'beta', '--env', store)
  }

  async function restartReplicaOn(host: string): Promise<void> {
    const where = { groups: ['entity:order'], root: findActors(host)[0]! }
    const current = () => findActors({ where })[0]?.id
    await eventually('it serves', () => current() !== undefined, 30_000)
    const crashed = current()!
    await command(0, 'call', crashed, 'changing#crash')
    await eventually('it serves again', () => ![undefined, crashed].includes(current()), 30_000)
  }

  beforeEach(async () => await hostHere(studio))

  test('refuses to lose a workflow, unless the rollout leaves the other out', async () => {
    await using _beta = await new Host(studio, 'beta', []).start()
    await deployOnBoth()
    const first = await versions()
    await startRun()
    expect(await refusalOf(shop.write({}))).toMatch(LOST)
    expect(await versions()).toEqual(first)
    await command(0, 'deploy', shop.file, '--on', 'alpha')
    await finishRun()
  })

  test.for(['alpha', 'beta'])('also refuses if an old replica appears on %s during the start', async (host) => {
    await using _beta = await new Host(studio, 'beta', []).start()
    await deployOnBoth()
    const first = await versions()
    await startRun()
    const gate = join(studio.folder, 'gate')
    const refusal = refusalOf(shop.write({}, { gate }))
    await eventually('the new release starts', () => shop.effects().includes('held'), 30_000)
    await restartReplicaOn(host)
    writeFileSync(gate, '')
    expect(await refusal).toMatch(LOST)
    expect(await versions()).toEqual(first)
  })
})
