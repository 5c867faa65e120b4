import { expect, test } from 'vitest'
import { PING } from '../../rpc/builtins.ts'
import { Builtins } from '../../rpc/functions/builtins.ts'
import { declaredBuiltins } from '../../scripts/docs/builtin-table.ts'
import { BUILTINS } from '../../startup/features.ts'

/** As in an actor that is still booting. */
const builtins = Builtins.serving(BUILTINS, new Promise(() => {}))
const kindOf = (id: string): string | undefined => builtins.find(id, 'a peer')?.kind

/** Other builds rely on these, so no entry may change. A new built-in needs no entry. */
const FIXED_NEEDS = {
  nothing: 'ping',
  see: 'tree vitals historyList historyRead historyBytes grantList',
  'membership or see': 'look bans',
  'own tree': 'setUp openJournal batch',
  level: 'setLogLevel',
  end: 'endChild kill drain',
  'any call': 'useService',
  debug: 'debug debugChild debugHold',
  chaos: 'chaosStatus chaosFault chaosLinks',
  membership:
    'memberDraining witness vouch disown drainTree debugEnrol grantUpdate historyCopy ' +
    'topicInterest topicDeliver topicRefused grantOffer grantRevocations',
}

const COMPUTED_NEEDS: [name: string, kind: string, args: unknown[], needs: string[]][] = [
  ['observe', 'stream', [{ events: false, level: 'silent' }], ['membership or see']],
  ['observe', 'stream', [{ events: true, level: 'silent' }], ['see']],
  ['observe', 'stream', [{ events: false, level: 'info' }], ['logs']],
  ['observe', 'stream', [{ events: false, level: 'info', discovery: true }], ['see', 'logs']],
  ['observe', 'stream', [{ events: true, level: 'info' }], ['see', 'logs']],
  ['observe', 'stream', [null], ['see', 'logs']],
  ['publish', 'value', [[['a'], ['b'], 5]], ['publish a', 'publish b', 'publish *']],
  ['publish', 'value', [[]], ['membership']],
  ['subscribe', 'stream', ['e\u0301'], ['subscribe \u00e9']],
  ['subscribe', 'stream', [], ['subscribe *']],
  ['grantRevokeGuest', 'value', [], ['membership', 'end']],
  ['checkCall', 'value', ['shop#price'], ['call shop#price']],
  ['checkCall', 'value', [5], ['call *']],
  ['call', 'value', ['shop#price'], ['call shop#price']],
  ['call', 'value', [], ['call *']],
  ['call', 'value', ['greenroom#kill'], ['end']],
  ['call', 'value', ['greenroom#ping'], ['own tree']],
  ['call', 'value', ['greenroom#look'], ['own tree']],
  ['call', 'value', ['greenroom#stream', 'me', 'shop#price'], ['own tree']],
  ['stream', 'stream', ['greenroom#subscribe', 'me', 'news'], ['subscribe news']],
]

test('released built-ins with a fixed right keep it, and are refused before their arguments are decoded', () => {
  for (const [need, names] of Object.entries(FIXED_NEEDS))
    for (const id of names.split(' ').map((name) => `greenroom#${name}`)) {
      const found = [id, kindOf(id), builtins.needsOf(id, []), builtins.needsArguments(id)]
      expect(found).toEqual([id, 'value', [need], false])
    }
})

test.each(COMPUTED_NEEDS)('the released built-in %s is a %s, and with %j needs %j', (name, kind, args, needs) => {
  const id = `greenroom#${name}`
  expect([kindOf(id), builtins.needsOf(id, args), builtins.needsArguments(id)]).toEqual([kind, needs, true])
})

test.each(['nothing', 'constructor', '__proto__', 'debugMore', 'ping@x'])(
  "the unknown built-in %s is for the actor's own tree",
  (name) => {
    expect(builtins.needsOf(`greenroom#${name}`, [])).toEqual(['own tree'])
    expect(builtins.needsArguments(`greenroom#${name}`)).toBe(false)
  },
)

test('an actor serves exactly the built-ins that are declared in a builtins.ts', async () => {
  const declared = (await declaredBuiltins()).map(({ builtin }) => builtin.name)
  expect([PING, ...BUILTINS].map(({ name }) => name).sort()).toEqual(declared.sort())
})
