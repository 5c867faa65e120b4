import { commandGroup, type Declaration, type OptionsOf } from '../../kit/subcommands/declaration.ts'

/** The subcommand that shows what is shipped. */
export const codeCommands = commandGroup('Manage deployments:', declare, {
  ship: async () => (await import('./list.ts')).listShipped,
})

export type CodeOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  return {
    ship: declaration
      .hidden('ship', "lists the files and packages that modules need, as 'greenroom deploy --dry-run' does", [
        'greenroom ship --list main.ts',
      ])
      .argument('<module...>', 'files of the modules that run on other hosts')
      .requiredOption('--list', 'prints the list and sends nothing'),
  }
}
