import { commandGroup, type Declaration, type OptionsOf } from '../../kit/subcommands/declaration.ts'
import { readConditions, readSeed, readWords } from '../../kit/input/read-option.ts'
import { readTimeout } from '../../kit/input/read-time.ts'

/** The subcommand that injects faults. */
export const chaosCommands = commandGroup('Call and control actors:', declare, {
  chaos: async () => (await import('./chaos.ts')).chaos,
})

export type ChaosOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  return {
    chaos: declaration
      .ofMesh('chaos', 'injects seeded faults into roots that allow chaos, and reports recovery times', [
        'greenroom chaos --seed 7 --for 2m --dry-run',
        'greenroom chaos --seed 7 --for 2m --where tag=staging --kinds kill,freeze',
      ])
      .option('--seed <number>', 'fixes the schedule; default random', readSeed)
      .option('--for <time>', 'time by which the last fault is over; default 1m', readTimeout)
      .option('-w, --where <conditions>', "selects the targets, as for 'greenroom actors'; default all", readConditions)
      .option('--kinds <kinds>', 'some of kill, freeze, partition and delay; default all', readWords)
      .option('--kill-roots', 'lets kills hit roots, which only a service manager restarts')
      .option('--pause <time>', 'mean pause between faults; default --for / 20, up to 5s', readTimeout)
      .option('--max-fault <time>', 'longest fault, at most 10m; default --for / 5, up to 15s', readTimeout)
      .option('--recover-within <time>', 'how long to wait for each recovery; default 30s', readTimeout)
      .option('--dry-run', 'prints the schedule and injects nothing'),
  }
}
