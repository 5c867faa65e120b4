import { expect, test } from 'vitest'
import { whyNoTwoHosts } from '../../bench/network/two-hosts.ts'
import { COLUMNS, LINKS } from '../../bench/network/plan.ts'
import type { NetworkRow } from '../../bench/network/table.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'

const file = new URL('../../bench/main.ts', import.meta.url)

expectNothingLeft()

test('the table between two hosts measures every column over the delay', { timeout: INSTALL_MS }, async ({ skip }) => {
  const reason = whyNoTwoHosts()
  skip(reason !== undefined, reason)
  const { id, rows, roundTripMs } = LINKS.find((link) => link.id === 'network-40')!
  const program = await startProgram(file, {
    args: [`--only=${id}`, '--rounds=1', '--window=20', '--json'],
    env: { GREENROOM_BENCH_BRIEF: '1' },
  })
  const { code } = await program.waitForExit(300_000)
  expect({ code, stderr: program.stderr }).toEqual({ code: 0, stderr: QUIET })
  const { network } = JSON.parse(program.stdout.join('\n')) as { network: NetworkRow[] }
  expect(network.map(({ name }) => name)).toEqual(rows.map(({ name }) => name))
  const sequential = network.find((row) => row.id === `${id}-call-rate`)!
  for (const column of COLUMNS) {
    for (const { cells } of network) expect(cells[column]?.median).toBeGreaterThan(0)
    expect(sequential.cells[column]?.median).toBeLessThan(1_100 / roundTripMs)
  }
})

test('without network namespaces, the benchmark says why it skips that table', async () => {
  const program = await startProgram(file, { args: ['--only=network'], env: { PATH: '' } })
  await program.waitForLine('the table between two hosts is skipped: network namespaces')
  expect((await program.waitForExit()).code).toBe(0)
})
