import { readCount, readStateVersion, readWords } from '../../kit/input/read-option.ts'
import {
  commandGroup,
  type Declaration,
  type OptionsOf,
  subcommand,
  withJson,
  withMeshOptions,
} from '../../kit/subcommands/declaration.ts'

/** The subcommands that read and change the store of entities. */
export const storeCommands = commandGroup('Manage runs and stored entities:', declare, {
  list: async () => (await import('./inspect.ts')).list,
  show: async () => (await import('./inspect.ts')).show,
  failing: async () => (await import('./failing.ts')).listFailing,
  retry: async () => (await import('./repair.ts')).retry,
  drop: async () => (await import('./repair.ts')).drop,
  set: async () => (await import('./edit.ts')).setState,
  delete: async () => (await import('./edit.ts')).deleteEntity,
  erase: async () => (await import('./erase.ts')).eraseEntities,
  export: async () => (await import('./transfer.ts')).exportEntities,
  import: async () => (await import('./transfer.ts')).importEntities,
  migrate: async () => (await import('./migrate.ts')).migrateStore,
})

const ALL_KEYS = 'every key of the kind; retry and drop take only its failing and parked work'

export type StoreOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  const entities = declaration.plain(
    'entities',
    'lists, shows, repairs, erases, exports and imports entities, and migrates their store; the mesh need not run',
    ['greenroom entities --mesh shop', 'greenroom entities show cart ada', 'greenroom entities export shop.jsonl'],
  )
  const sub = (name: string, description: string, ...examples: string[]) =>
    withMeshOptions(withJson(subcommand(entities, name, description, examples, { isDefault: name === 'list' }))).option(
      '--store <url>',
      "sqlite:PATH, or postgres://… without a password; default GREENROOM_STORE, else the mesh's file",
    )
  const repair = (name: string, description: string) =>
    sub(
      name,
      description,
      `greenroom entities ${name} order 17 timer:charge`,
      `greenroom entities ${name} order 17`,
      `greenroom entities ${name} order --all`,
    )
      .argument('<kind>', 'the name given to entity()')
      .argument('[key]', 'the text as typed, or a JSON string in double quotes')
      .argument(
        '[work]',
        "timer:NAME or send:ID, as 'entities failing' or 'show' prints it; default the key's failing and parked work",
      )
      .option('--all', ALL_KEYS)
  return {
    list: sub(
      'list',
      "lists the kinds with their counts, or one kind's keys and states",
      'greenroom entities list',
      'greenroom entities list cart --prefix eu/ --limit 10 --json',
      "greenroom entities list booking --where status=unpaid --where 'at>=2026-05-01' --order-by at:desc",
    )
      .argument('[kind]', 'the name given to entity()')
      .option('--prefix <text>', 'only keys that begin with this')
      .option('--after <key>', 'only keys that come after this one')
      .option(
        '--where <filters>',
        'FIELD=VALUE, or with != < <= > >=, separated by commas; several = of one field allow each value; days are in UTC',
        (filter: string, before: string[] | undefined) => [...(before ?? []), filter],
      )
      .option('--order-by <fields>', 'FIELD or FIELD:desc, separated by commas; default by key', readWords)
      .option('--cursor <text>', 'continues a list with --where or --order-by, as its last line says')
      .option('-n, --limit <number>', 'maximum number of rows', readCount, 100),
    show: sub(
      'show',
      "prints an entity's state, version, timers and the sends to it",
      'greenroom entities show cart 007',
      `greenroom entities show cart '"two\\nlines"'`,
      'greenroom entities show cart -- -x',
    )
      .argument('<kind>', 'the name given to entity()')
      .argument('<key>', 'the text as typed, or a JSON string in double quotes'),
    failing: sub(
      'failing',
      'lists parked and failing timers and sends, with their last errors',
      'greenroom entities failing',
      'greenroom entities failing order --limit 5000 --json',
    )
      .argument('[kind]', 'the name given to entity(); default all kinds')
      .option('-n, --limit <number>', 'maximum number of rows', readCount, 100),
    retry: repair('retry', 'makes failing or parked work due now, with the same callId'),
    drop: repair('drop', "deletes work, and cancels its running attempt; its 'otherwise' does not run")
      .option('--waiting', 'with a key or --all, also takes work that has not begun')
      .option('--running', 'with a key or --all, also takes running attempts'),
    set: sub(
      'set',
      "replaces an entity's state, and keeps its timers",
      `greenroom entities set cart ada '{"items":[]}'`,
      'greenroom entities set cart ada - --state-version 2 < state.json',
    )
      .argument('<kind>', 'the name given to entity()')
      .argument('<key>', 'the text as typed, or a JSON string in double quotes')
      .argument('<state>', 'the whole state as JSON; - reads standard input')
      .option(
        '--state-version <number>',
        "how many of the kind's migrations this state has had; default as stored",
        readStateVersion,
      )
      .option('--force', 'also replaces a state with values that JSON lacks, such as a Date'),
    delete: sub(
      'delete',
      "deletes an entity's state and timers, as self.delete() does; 'erase' also removes sends and results",
      'greenroom entities delete cart ada',
    )
      .argument('<kind>', 'the name given to entity()')
      .argument('<key>', 'the text as typed, or a JSON string in double quotes'),
    erase: sub(
      'erase',
      'removes states, fields, timers, sends and stored results for good, and cancels running work',
      'greenroom entities erase booking --prefix acme/ --yes',
      'greenroom entities erase customer --key ada --yes',
    )
      .argument('<kind>', 'the name given to entity()')
      .option('--prefix <text>', 'only keys that begin with this')
      .option('--key <key>', 'exactly this key: the text as typed, or a JSON string in double quotes')
      .option('--all', ALL_KEYS)
      .option('-y, --yes', 'erases; without it, the command only says how many entities it would erase'),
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
      "brings the store's tables up to this release, and creates the indexes and views of fields",
      'greenroom entities migrate --mesh shop',
      'greenroom entities migrate --sql --store postgres://shop@db/shop > migrate.sql',
    )
      .option('--sql', 'changes nothing, and prints the SQL for an administrator')
      .option('--create', 'creates the store if it is missing, in exactly the schema that the URL names'),
  }
}
