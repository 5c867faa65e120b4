import type { Command } from 'commander'

/** Runs a subcommand and returns its exit code; default 0. */
type Perform<A extends unknown[]> = (...args: A) => Promise<number | void>

/** Wraps a subcommand as a commander action that records its exit code. */
export type Act = <A extends unknown[]>(perform: Perform<A>) => (...args: A) => Promise<void>

/** Declares the subcommands of one help group, with their shared options and examples. */
export class Declaration {
  readonly act: Act
  readonly #program: Command
  readonly #group: string

  constructor(program: Command, group: string, act: Act) {
    this.act = act
    this.#program = program
    this.#group = group
  }

  /** A subcommand with `--json`. */
  sub(usage: string, description: string, examples: readonly string[]): Command {
    return this.plain(usage, description, examples).option('--json', 'prints results and errors as JSON')
  }

  /** A subcommand without shared options. */
  plain(usage: string, description: string, examples: readonly string[]): Command {
    return withExamples(this.#program.command(usage).description(description).helpGroup(this.#group), examples)
  }

  /** A subcommand with `--json`, `--mesh` and `--context`. */
  ofMesh(usage: string, description: string, examples: readonly string[]): Command {
    return withMeshOptions(this.sub(usage, description, examples))
  }

  /** A subcommand with `--mesh` and `--context`. */
  screenOf(usage: string, description: string, examples: readonly string[]): Command {
    return withMeshOptions(this.plain(usage, description, examples))
  }
}

function withMeshOptions(command: Command): Command {
  return command
    .option('-m, --mesh <name>', "mesh name; default GREENROOM_MESH, else the current context's mesh")
    .option('-c, --context <name>', "uses this context's mesh; see 'greenroom context'")
}

export function withExamples(command: Command, examples: readonly string[]): Command {
  return command.addHelpText('after', `\nExamples:\n${examples.map((example) => `  ${example}`).join('\n')}`)
}
