import { readCount, readTimeout } from '../../../cli/input/read-option.ts'
import type { Declaration } from '../../../cli/declare/declaration.ts'

/** Declares the subcommands that debug and profile actors. */
export function declareDebug(declaration: Declaration): void {
  const { act } = declaration
  const ofActor = (name: string, description: string, examples: readonly string[]) =>
    declaration.ofMesh(name, description, examples).argument('<actor>', 'actor name, id or id suffix')
  ofActor('debug', "opens a prompt at an actor's errors and breakpoints", [
    'greenroom debug miner',
    'greenroom debug --stuck miner',
  ])
    .option('--stuck', 'prints the stack and variables of a busy actor instead; needs no terminal')
    .action(act(async (actor: string, options) => await (await import('./debug.ts')).debug(actor, options)))
  ofActor('attach', "gives a loopback address for Chrome DevTools, VS Code or 'node inspect'", [
    'greenroom attach miner --port 9229',
  ])
    .option('--port <number>', 'port on this machine; default a free one', readCount)
    .action(act(async (actor: string, options) => await (await import('./attach.ts')).attach(actor, options)))
  const capturing = (kind: 'profile' | 'heap', description: string, examples: readonly string[]) =>
    ofActor(kind, description, examples)
      .option('-o, --output <file>', "a new file; default the actor's name and the time")
      .action(act(async (actor: string, options) => await (await import('./capture.ts')).capture(kind, actor, options)))
  capturing('profile', "writes an actor's CPU profile to a .cpuprofile file", [
    'greenroom profile miner --for 30s',
  ]).option('--for <time>', 'how long to sample; default 10s', readTimeout)
  capturing('heap', "writes an actor's heap to a .heapsnapshot file", [
    'greenroom heap miner -o before.heapsnapshot',
  ]).option('--force', 'allows a root, which the snapshot blocks')
}
