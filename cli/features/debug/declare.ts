import { commandGroup, type Declaration, type OptionsOf } from '../../kit/subcommands/declaration.ts'
import { readCount } from '../../kit/input/read-option.ts'
import { readTimeout } from '../../kit/input/read-time.ts'

/** The subcommands that debug and profile actors. */
export const debugCommands = commandGroup('Debug actors:', declare, {
  debug: async () => (await import('./debug.ts')).debug,
  attach: async () => (await import('./attach.ts')).attach,
  profile: async () => (await import('./capture.ts')).profile,
  heap: async () => (await import('./capture.ts')).heap,
})

export type DebugOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  const ofActor = (name: string, description: string, examples: readonly string[]) =>
    declaration.ofMesh(name, description, examples).argument('<actor>', 'actor name, id or id suffix')
  const capturing = (name: string, description: string, examples: readonly string[]) =>
    ofActor(name, description, examples).option(
      '-o, --output <file>',
      "a new file, or - for standard output; default the actor's name and the time",
    )
  return {
    debug: ofActor('debug', "opens a prompt at an actor's errors and breakpoints", [
      'greenroom debug miner',
      'greenroom debug --stuck miner',
    ]).option('--stuck', 'prints the stack and variables of a busy actor instead; needs no terminal'),
    attach: ofActor('attach', 'gives a secret loopback URL for Chrome DevTools or VS Code', [
      'greenroom attach miner --port 9229',
    ]).option('--port <number>', 'port on this machine; default a free one', readCount),
    profile: capturing('profile', "writes an actor's CPU profile to a .cpuprofile file", [
      'greenroom profile miner --for 30s',
    ]).option('--for <time>', 'how long to sample; default 10s', readTimeout),
    heap: capturing('heap', "writes an actor's heap to a .heapsnapshot file", [
      'greenroom heap miner -o before.heapsnapshot',
    ]).option('--force', 'allows a root, which the snapshot blocks'),
  }
}
