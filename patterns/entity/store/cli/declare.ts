import {
  commandGroup,
  type Declaration,
  type OptionsOf,
  subcommand,
  withJson,
  withMeshOptions,
} from '../../../../cli/declare/declaration.ts'
import { readCount } from '../../../../cli/input/read-option.ts'

/** The subcommands that read and fill the store of entities. */
export const storeCommands = commandGroup('Manage stored entities:', declare, {
  list: async () => (await import('./inspect.ts')).list,
  show: async () => (await import('./inspect.ts')).show,
  export: async () => (await import('./transfer.ts')).exportEntities,
  import: async () => (await import('./transfer.ts')).importEntities,
  migrate: async () => (await import('./migrate.ts')).migrateStore,
})

export type StoreOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  const entities = declaration.plain(
    'entities',
    'lists, shows, exports and imports entities, and migrates their store; the mesh need not run',
    ['greenroom entities --mesh shop', 'greenroom entities show cart ada', 'greenroom entities export shop.jsonl'],
  )
  const sub = (name: string, description: string, ...examples: string[]) =>
    withMeshOptions(withJson(subcommand(entities, name, description, examples, { isDefault: name === 'list' }))).option(
      '--store <url>',
      "sqlite:PATH, or postgres://… without a password; default GREENROOM_STORE, else the mesh's file",
    )
  return {
    list: sub(
      'list',
      "lists the kinds with their counts, or one kind's keys and states",
      'greenroom entities list',
      'greenroom entities list cart --prefix eu/ --limit 10 --json',
    )
      .argument('[kind]', 'the name given to entity()')
      .option('--prefix <text>', 'only keys that begin with this')
      .option('--after <key>', 'only keys that come after this one')
      .option('-n, --limit <number>', 'maximum number of entities', readCount, 100),
    show: sub(
      'show',
      "prints an entity's state, version, timers and the sends to it",
      'greenroom entities show cart 007',
      `greenroom entities show cart '"two\\nlines"'`,
      'greenroom entities show cart -- -x',
    )
      .argument('<kind>', 'the name given to entity()')
      .argument('<key>', 'the text as typed, or a JSON string in double quotes'),
    export: sub(
      'export',
      'writes a snapshot of all entities, timers and receipts as JSON Lines',
      'greenroom entities export --mesh shop shop.jsonl',
      'greenroom entities export | gzip > shop.jsonl.gz',
    ).argument('[file]', 'a new file; default standard output'),
    import: sub(
      'import',
      'adds all of an export to a store, or nothing; it replaces no entity',
      'greenroom entities import shop.jsonl --store postgres://shop@db/shop',
      'gunzip < shop.jsonl.gz | greenroom entities import -',
    ).argument('<file>', "output of 'greenroom entities export'; - reads standard input"),
    migrate: sub(
      'migrate',
      "brings the store's tables up to this release",
      'greenroom entities migrate --mesh shop',
      'greenroom entities migrate --sql --store postgres://shop@db/shop > migrate.sql',
    )
      .option('--sql', 'changes nothing, and prints the SQL for an administrator')
      .option('--create', 'creates the store if it is missing, in exactly the schema that the URL names'),
  }
}
