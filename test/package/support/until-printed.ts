import type { Machines } from '../../hosts/support/machines.ts'
import type { Host } from '../../hosts/support/network.ts'
import { eventually } from '../../support/eventually.ts'

const WAIT_MS = 60_000

/**
 * Repeats a command on a host until it prints a line that matches. One process runs them all, because a start costs
 * more than an answer. It cannot be the test's own process, which is outside the host's network.
 */
export async function untilPrinted(
  machines: Machines,
  host: Host,
  args: readonly string[],
  pattern: RegExp,
): Promise<void> {
  await using program = await machines.start(host, 'test/package/fixtures/repeat-command.ts', {
    args,
    fromModules: true,
  })
  const hasPrinted = (): boolean => {
    if (program.stdout.some((line) => pattern.test(line))) return true
    throw new Error(`it has printed:\n${[...program.stdout.slice(-10), ...program.stderr.slice(-10)].join('\n')}`)
  }
  await eventually(`greenroom ${args.join(' ')} prints ${pattern}`, hasPrinted, WAIT_MS)
}
