import { Option } from 'commander'
import { commandGroup, type Declaration, type OptionsOf, TIMEOUT } from '../../kit/subcommands/declaration.ts'
import { readWords } from '../../kit/input/read-option.ts'
import { readSince } from '../../kit/input/read-time.ts'

/** The subcommands that read the history. */
export const historyCommands = commandGroup('Inspect a mesh:', declare, {
  history: async () => (await import('./history.ts')).history,
  why: async () => (await import('./why.ts')).why,
})

export type HistoryCommandOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  return {
    history: declaration
      .ofMesh('history', 'prints the history of all machines, or of this one if the mesh is not running', [
        'greenroom history --since 1h',
        'greenroom history --type ended,act --actor gretchen --json',
        'greenroom history --verify',
      ])
      .option('--since <time>', 'a time ago, such as 30m, or a moment, such as 14:30 or 2026-03-01T14:30', readSince)
      .option('-a, --actor <actor...>', 'actor names, ids or id suffixes; default all')
      .option(
        '-t, --type <type...>',
        "entry types, such as spawned, ended, error, act, or names of a program's own entries",
        readWords,
      )
      .option('-f, --follow', 'keeps printing new entries until Ctrl-C')
      .addOption(
        new Option(
          '--verify',
          'checks hashes, signatures and copies instead; exits with 1 if anything was changed',
        ).conflicts(['since', 'actor', 'type', 'follow']),
      )
      .option(...TIMEOUT),
    why: declaration
      .ofMesh('why', 'explains why an actor ended or waits for an arbiter, or why a deployment was reverted', [
        'greenroom why gretchen',
        'greenroom why GBRWcoNn --json',
      ])
      .argument('<actor>', 'name, id or id suffix of an actor, or a deployment; of several, the last that ended')
      .option(...TIMEOUT),
  }
}
