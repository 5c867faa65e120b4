import { Option } from 'commander'
import { commandGroup, type Declaration, type OptionsOf } from '../../kit/subcommands/declaration.ts'
import { readExpiry } from '../../kit/input/read-time.ts'

/** The subcommands that manage grants. */
export const grantsCommands = commandGroup('Manage rights:', declare, {
  grant: async () => (await import('./grants.ts')).grant,
  revoke: async () => (await import('./grants.ts')).revoke,
  can: async () => (await import('./grants.ts')).can,
})

export type GrantsOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  return {
    grant: declaration
      .ofMesh('grant', "gives a member rights in this machine's trees that require grants, and prints the grant", [
        "greenroom grant 12D3KooW… 'call shop#price' see --at shop --expires 7d",
        "greenroom grant 12D3KooW… 'call shop#price' --from 5f0c9a…",
        'greenroom grant --accept greenroom-grant:AbCd…',
      ])
      .argument('[holder]', "the id that 'greenroom can' prints on a machine, or an actor's peer id or name")
      .argument(
        '[rights...]',
        "'call FUNCTION', 'publish TOPIC', 'subscribe TOPIC', see, logs, level, end, spawn, debug, chaos, code, deploy, observe or all; a target may end in *",
      )
      .option('--at <name>', 'the root that honours the grant; default all on this machine')
      .option('--expires <time>', 'how long the grant is valid, such as 7d, or until when; default 30d', readExpiry)
      .option('--from <grant>', 'passes on part of a grant that this machine holds, by its id')
      .addOption(
        new Option(
          '--accept <line>',
          'stores a grant that was given to this machine; - reads it from standard input',
        ).conflicts(['at', 'expires', 'from']),
      ),
    revoke: declaration
      .ofMesh('revoke', "ends a grant or a guest's invitation, and cancels the calls that run under it", [
        'greenroom revoke 5f0c9a… --reason "the contract has ended"',
      ])
      .argument('<grant>', "the grant's id or text, or its holder's peer id for all its grants")
      .option('-r, --reason <words>', 'reason, shown to the holder and in the history'),
    can: declaration
      .ofMesh('can', "prints this machine's id, and lists who may do what", [
        'greenroom can',
        'greenroom can 12D3KooW…',
      ])
      .argument('[holder]', 'lists only the grants to this peer id or actor name'),
  }
}
