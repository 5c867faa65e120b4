import { expect, test } from 'vitest'
import { joinMesh, openNursery } from '../../../index.ts'
import { readHistory } from '../../../observe.ts'
import { type ChaosReport } from '../../../testing/index.ts'
import { greenroom, startGreenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { RESTART } from './fixtures/staff.ts'
import { chaos, expectFaultToUndoItself, STUDIO, UP, up } from './support.ts'

useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: deadline(120_000) }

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

test('a freeze undoes itself after the command is killed', LONG, async () => {
  await expectFaultToUndoItself('freeze')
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
