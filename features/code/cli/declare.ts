import { commandGroup, type Declaration, type OptionsOf } from '../../../cli/declare/declaration.ts'

/** The subcommand that shows what is shipped. */
export const codeCommands = commandGroup('Ship and deploy code:', declare, {
  ship: async () => (await import('./list.ts')).listShipped,
})

export type CodeOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  return {
    ship: declaration
      .sub('ship', "lists the files and packages that 'greenroom run --ship' and 'greenroom deploy' would send", [
        'greenroom ship --list main.ts',
      ])
      .argument('<module...>', 'files of the modules that run on other hosts')
      .requiredOption('--list', 'prints the list and sends nothing'),
  }
}
