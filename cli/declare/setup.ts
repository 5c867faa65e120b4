import { Argument } from 'commander'
import type { Shell } from '../commands/shell-scripts.ts'
import { type Declaration, withExamples } from './declaration.ts'
import { currentIo } from '../io.ts'

/** Declares the subcommands for contexts and shell completion. */
export function declareSetup(declaration: Declaration): void {
  const { act } = declaration
  const context = declaration.plain('context', 'manages contexts, which are named shortcuts for meshes', [
    'greenroom context add work greenroom:AbCd… --use',
    'greenroom context list',
    'greenroom members --context home',
  ])
  const sub = (usage: string, description: string, ...examples: string[]) =>
    withExamples(
      context.command(usage).description(description).option('--json', 'prints results and errors as JSON'),
      examples,
    )
  sub('list', 'lists the contexts; * marks the current one', 'greenroom context list --json').action(
    act(async (options) => await (await import('../commands/context.ts')).listContexts(options)),
  )
  sub('use', "makes a context's mesh the default", 'greenroom context use work')
    .argument('<name>', 'context name')
    .action(
      act(async (name: string, options) => await (await import('../commands/context.ts')).useContext(name, options)),
    )
  sub(
    'add',
    'adds a context for a mesh; given an invitation, also joins its mesh',
    'greenroom context add home default',
    'greenroom context add work - --use < invitation',
  )
    .argument('<name>', 'context name')
    .argument('<mesh>', 'mesh name or invitation; - reads it from standard input')
    .option('--use', 'makes it the current context')
    .action(
      act(
        async (name: string, mesh: string, options) =>
          await (await import('../commands/context.ts')).addContext(name, mesh, options),
      ),
    )
  sub('remove', "removes a context; 'greenroom leave' leaves the mesh", 'greenroom context remove work')
    .argument('<name>', 'context name')
    .action(
      act(async (name: string, options) => await (await import('../commands/context.ts')).removeContext(name, options)),
    )
  sub('file', 'prints the path of the contexts file', 'cat "$(greenroom context file)"').action(
    act(async (options) => await (await import('../commands/context.ts')).showContextFile(options)),
  )
  declaration
    .plain('completion', 'prints a shell completion script for subcommands, options, mesh names and actor names', [
      'source <(greenroom completion bash)',
      'greenroom completion zsh > ~/.zfunc/_greenroom',
      'greenroom completion fish > ~/.config/fish/completions/greenroom.fish',
    ])
    .addArgument(new Argument('<shell>', 'shell to print the script for').choices(['bash', 'zsh', 'fish']))
    .action(
      act(
        async (shell: Shell) =>
          void currentIo().stdout.write((await import('../commands/shell-scripts.ts')).SHELL_SCRIPTS[shell]),
      ),
    )
}
