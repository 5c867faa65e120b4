import { type Command, type CommandOptions, type CommandUnknownOpts, type OptionValues } from 'commander'
import { loosenChoices, readDashes, refuseRepeats } from '../input/read-declared.ts'
import { readConditions } from '../input/read-option.ts'
import { readTimeout } from '../input/read-time.ts'

/** The usual `--timeout` option. */
export const TIMEOUT = ['--timeout <time>', 'how long to wait for replies, such as 500ms or 5s', readTimeout] as const

/** The usual `--where` option. */
export const WHERE = ['-w, --where <conditions>', "chooses actors, as for 'greenroom actors'", readConditions] as const

/** The `--store` option of a root. It has no parser, because commander would repeat a refused password. */
export const STORE = [
  '--store <url>',
  "store of entities: sqlite:PATH, or postgres://… without a password; default GREENROOM_STORE, else the mesh's file",
] as const

interface ActionHooks {
  /** Runs once a subcommand's arguments have been read. */
  readonly beforeAction: (command: CommandUnknownOpts) => Promise<void>
  /** Receives the subcommand's exit code. */
  readonly onEnd: (code: number | void) => void
}

/** Adds subcommands to the program. */
export type CommandGroup = (program: Command, hooks: ActionHooks) => void

type Commands = Readonly<Record<string, CommandUnknownOpts>>

/** Runs a subcommand with its arguments and options. Returns the exit code; default 0. */
type Action<Declared> =
  Declared extends Command<infer Args, infer Options, OptionValues>
    ? (...given: [...Args, Options]) => Promise<number | void>
    : never

/** The parsed options of each subcommand that a function declares. */
export type OptionsOf<Declare extends (declaration: Declaration) => Commands> = {
  readonly [Name in keyof ReturnType<Declare>]: Readonly<ReturnType<ReturnType<Declare>[Name]['opts']>>
}

/**
 * Defines a group of subcommands for the list in `program.ts`.
 *
 * @param heading the heading in `--help`, which groups may share
 * @param declare declares the arguments and options, from which the actions get their types
 * @param actions imports each action when its subcommand runs, so that `--help` does not load the library
 */
export function commandGroup<Declared extends Commands>(
  heading: string,
  declare: (declaration: Declaration) => Declared,
  actions: { readonly [Name in keyof Declared]: () => Promise<Action<Declared[Name]>> },
): CommandGroup {
  return (program, { beforeAction, onEnd }) => {
    for (const [name, command] of Object.entries(declare(new Declaration(program, heading)))) {
      loosenChoices(command)
      refuseRepeats(command)
      command.action(async () => {
        await readDashes(command)
        await beforeAction(command)
        const action = (await actions[name]!()) as Action<CommandUnknownOpts>
        onEnd(await action(...command.processedArgs, command.opts()))
      })
    }
  }
}

/** Declares subcommands under one heading, with their shared options and examples. */
export class Declaration {
  readonly #program: Command
  readonly #heading: string

  constructor(program: Command, heading: string) {
    this.#program = program
    this.#heading = heading
  }

  /** A subcommand without shared options. */
  plain(name: string, description: string, examples: readonly string[]): Command {
    return subcommand(this.#program, name, description, examples).helpGroup(this.#heading)
  }

  /** A subcommand with `--json`. */
  sub(name: string, description: string, examples: readonly string[]) {
    return withJson(this.plain(name, description, examples))
  }

  /** A subcommand with `--json`, `--mesh` and `--context`. */
  ofMesh(name: string, description: string, examples: readonly string[]) {
    return withMeshOptions(this.sub(name, description, examples))
  }

  /** A subcommand with `--mesh` and `--context`. */
  screenOf(name: string, description: string, examples: readonly string[]) {
    return withMeshOptions(this.plain(name, description, examples))
  }
}

export function subcommand(
  parent: Command,
  name: string,
  description: string,
  examples: readonly string[],
  options: CommandOptions = {},
): Command {
  return parent
    .command(name, options)
    .description(description)
    .addHelpText('after', `\nExamples:\n${examples.map((example) => `  ${example}`).join('\n')}`)
}

export function withJson(command: Command) {
  return command.option('--json', 'prints results and errors as JSON')
}

export function withMeshOptions<Options extends OptionValues>(command: Command<[], Options>) {
  return command
    .option('-m, --mesh <name>', "mesh name; default GREENROOM_MESH, else the current context's mesh")
    .option('-c, --context <name>', "uses this context's mesh; see 'greenroom context'")
}
