import { Argument } from 'commander'
import { commandGroup, type Declaration, type OptionsOf, subcommand, withJson } from '../kit/subcommands/declaration.ts'

/** The subcommands for contexts and shell completion. */
export const setupCommands = commandGroup('Set up your shell:', declare, {
  list: async () => (await import('../commands/context.ts')).listContexts,
  use: async () => (await import('../commands/context.ts')).useContext,
  add: async () => (await import('../commands/add-context.ts')).addContext,
  remove: async () => (await import('../commands/context.ts')).removeContext,
  file: async () => (await import('../commands/context.ts')).showContextFile,
  completion: async () => (await import('../commands/shell-scripts.ts')).printShellScript,
})

export type SetupOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  const context = declaration.plain('context', 'manages contexts, which are named shortcuts for meshes', [
    'greenroom context add work greenroom:AbCd… --use',
    'greenroom context list',
    'greenroom members --context home',
  ])
  const sub = (name: string, description: string, ...examples: string[]) =>
    withJson(subcommand(context, name, description, examples))
  return {
    list: sub('list', 'lists the contexts; * marks the current one', 'greenroom context list --json'),
    use: sub('use', "makes a context's mesh the default", 'greenroom context use work').argument(
      '<name>',
      'context name',
    ),
    add: sub(
      'add',
      'adds a context for a mesh; given an invitation, also joins its mesh',
      'greenroom context add home default',
      'greenroom context add work - --use < invitation',
    )
      .argument('<name>', 'context name')
      .argument('<mesh>', 'mesh name or invitation; - reads it from standard input')
      .option('--use', 'makes it the current context'),
    remove: sub(
      'remove',
      "removes a context; 'greenroom leave' leaves the mesh",
      'greenroom context remove work',
    ).argument('<name>', 'context name'),
    file: sub('file', 'prints the path of the contexts file', 'cat "$(greenroom context file)"'),
    completion: declaration
      .plain('completion', 'prints a shell completion script for subcommands, options, mesh names and actor names', [
        'source <(greenroom completion bash)',
        'greenroom completion zsh > ~/.zfunc/_greenroom',
        'greenroom completion fish > ~/.config/fish/completions/greenroom.fish',
      ])
      .addArgument(new Argument('<shell>', 'shell to print the script for').choices(['bash', 'zsh', 'fish'])),
  }
}
