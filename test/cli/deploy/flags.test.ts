import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { chooseSettings } from '../../../cli/deploy/choose-settings.ts'
import { findSource } from '../../../deploy/rollout/source.ts'
import { readEnvFile } from '../../../cli/deploy/read-variables.ts'
import { greenroom } from '../support/greenroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { Site } from '../../deploy/site.ts'
import { command } from '../../deploy/support.ts'

const directory = useRuntimeDir()

const FILE = `# The shop's settings\n\nexport A=1\n  B = two words # why\nC="x\ny#z"\nD='a"b\\n'\nE=\nF=é=ü\nG=ab #cd`

test.each([
  ['UTF-8', Buffer.from(FILE)],
  ['a byte order mark and CRLF', Buffer.from(`\uFEFF${FILE.replaceAll('\n', '\r\n')}\r\n`)],
  ['UTF-16', Buffer.from(`\uFEFF${FILE}`, 'utf16le')],
])('an env file with %s is read as dotenv reads it', (_how, bytes) => {
  const file = join(directory.path, 'prod.env')
  writeFileSync(file, bytes)
  const read = Object.fromEntries(readEnvFile(file))
  expect(read).toEqual({ A: '1', B: 'two words', C: 'x\ny#z', D: 'a"b\\n', E: '', F: 'é=ü', G: 'ab' })
})

test.each([
  ['utf16le', 'has zero bytes, like UTF-16 without a byte order mark', 'A=1'],
  ['latin1', 'is not valid UTF-8', 'A=é'],
] as const)('an env file in %s is refused with the cure', async (encoding, problem, text) => {
  const file = join(directory.path, 'prod.env')
  writeFileSync(file, text, encoding)
  const { stderr } = await command(2, 'deploy', new Site(directory.path, 1).write('one'), '--env-file', file)
  expect(stderr).toMatch(new RegExp(`prod.env ${problem}.*: save it with the encoding UTF-8`))
})

test('an env file is refused where a # would cut a value', () => {
  const read = (line: string) => readEnvFile(new Site(directory.path, 1).put('prod.env', `Z=1\n${line}`)).at(-1)
  for (const line of ['A=#k9Tq', 'A=k9#Tq']) expect(() => read(line)).toThrow(/line 2 .*A would end at its #/)
  expect(['A= # none yet', 'A="#k9Tq"'].map(read)).toEqual([
    ['A', ''],
    ['A', '#k9Tq'],
  ])
})

test.each([
  ['many variables', Array.from({ length: 150_000 }, (_, index) => `V${index}=1`).join('\n'), 'together'],
  ['one long line', `A${' '.repeat(2e6)}B`, 'line 1 of'],
])('a huge env file with %s is refused within the time of a test', async (_what, text, message) => {
  const site = new Site(directory.path, 1)
  const { stderr } = await command(2, 'deploy', site.write('one'), '--env-file', site.put('prod.env', text))
  expect(stderr).toContain(message)
})

test.each(['hunter2', 'KEY: hunter2', 'KEY="hunter2', 'KEY="hunter2\nB="2"', 'KEY="{"a":"hunter2"}"'])(
  'the line %j of an env file is refused by its number, and not quoted',
  async (line) => {
    const site = new Site(directory.path, 1)
    const { stderr } = await command(2, 'deploy', site.write('one'), '--env-file', site.put('prod.env', `A=1\n${line}`))
    expect(stderr).toContain('line 2 of')
    expect(stderr).not.toContain('hunter2')
  },
)

test.each([
  ['--env hunter2', 'names no variable'],
  ['--env-file nowhere.env', 'cannot be read'],
  ['--env-file /dev/null', 'has no variables, or is a pipe'],
  ['--env-file /dev/zero', 'has over'],
  ['--assets .', 'is not below'],
  ['--assets absent --dry-run', 'has no file that is sent'],
  ['--assets server.js --dry-run', 'holds the server too'],
  ['--rollback --release-command x', 'leave out --release-command'],
  ['--memory 12', 'at least 64M'],
  ['--persist ../uploads', 'is not below'],
  ['--port 0', '--port'],
  ['--instances 257', '256'],
  ['--main serve', 'is for a file'],
  ['--rollback --keep 2 --port 1', 'leave out --port, --keep'],
  ['--keep 0', "give 'all', or a number"],
  ['--trial soon', 'a number and a unit'],
  ['--restore-env', 'are for --rollback'],
  ['--rollback --keep-env --restore-env', 'not both'],
  ['--rollback --discard logs', 'leave out --discard'],
  ['--to 3', 'give --rollback too'],
])('%s is refused before a mesh is needed', async (flags, message) => {
  const { stderr } = await command(2, 'deploy', new Site(directory.path, 1).write('one'), ...flags.split(' '))
  expect(stderr).toContain(message)
  expect(stderr).not.toContain('hunter2')
})

test.each(['node -v', 'node migrate.js -c x', '--on beta ls'])(
  'exec shop %s is refused, and names the --',
  async (words) => {
    const { code, stderr } = await greenroom('exec', 'shop', ...words.split(' '))
    expect([code, stderr]).toEqual([2, expect.stringContaining('-- node -v')])
  },
)

test('--dry-run names what is sent, what stays behind and what runs, without a mesh', async () => {
  const site = new Site(directory.path, 1)
  const secrets = site.put('settings.txt', 'TOKEN=hunter2')
  const { stdout, stderr } = await command(0, 'deploy', site.write('one'), '--dry-run', '--env-file', secrets)
  expect(stdout).toMatch(/server\.js[^]*settings\.txt.*secret/)
  expect(stderr).toMatch(/would run: node server\.js\n.*TOKEN/)
  expect(stdout + stderr).not.toContain('hunter2')
})

test.each([
  [{ persist: ['./uploads/'] }, { persist: ['data', 'uploads'], discard: ['logs'] }],
  [{ persist: ['logs'] }, { persist: ['data', 'logs'], discard: undefined }],
  [{ discard: ['data', '../tmp'] }, { persist: undefined, discard: ['../tmp', 'data', 'logs'] }],
  [{ discard: ['./'] }, { persist: ['data'], discard: ['.', 'logs'] }],
  [{ persist: false, discard: false } as const, { persist: undefined, discard: undefined }],
])('%j changes only the folders that it names', (flags, expected) => {
  const source = findSource(new Site(directory.path, 1).write('one'))!
  const { settings } = chooseSettings(flags, source, undefined, { persist: ['data'], discard: ['logs'] })
  expect(settings).toMatchObject(expected)
})

const domainsOf = (...domain: string[]): unknown =>
  chooseSettings({ domain }, findSource(new Site(directory.path, 1).write('one'))!).settings.domains

test('--domain takes names as people copy them', () => {
  const given = ['https://Shop.Example.com/', 'www.example.com. bücher.example', 'shop.example.com']
  expect(domainsOf(...given)).toEqual(['shop.example.com', 'www.example.com', 'xn--bcher-kva.example'])
})

test.each(['*.example.com', 'example.com:8443', 'example.com/shop', 'example.com{', 'shop'])(
  '--domain refuses %s',
  (text) => {
    expect(() => domainsOf(text)).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }))
  },
)
