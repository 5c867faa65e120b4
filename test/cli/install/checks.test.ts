import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { expect, test } from 'vitest'
import { serviceFaults } from '../../../cli/commands/install-checks/check-service.ts'
import { Sandbox } from '../../../cli/commands/install-checks/sandbox.ts'
import { parseEnvironmentFile } from '../../../cli/install/environment-file.ts'
import { AMBIGUOUS_FILES, PLAIN_FILES } from './environment-samples.ts'

async function faultsOf(flags: string, dropIn = '', earlier?: string): Promise<string> {
  const service = { mesh: 'checked', program: [], flags: ['--port', '0', ...flags.split(' ')] }
  return await serviceFaults(service, earlier?.split(' '), new Sandbox('checked', [dropIn])).then(String, String)
}

test.each(PLAIN_FILES)('the environment file %j is read', (text, value) => {
  expect(parseEnvironmentFile(text)).toMatchObject({ variables: { A: value }, faults: [] })
})

test.each([...AMBIGUOUS_FILES, '\uFEFFA=hunter2', 'A: hunter2', 'a.b=hunter2', 'A=hunter2\uFFFD'])(
  'the entry %j is refused by its line, without its value',
  (text) => {
    const { faults } = parseEnvironmentFile(`FIRST='two\nlines'\n${text}`)
    expect(faults).toEqual([expect.stringMatching(/^line 3 /)])
    expect(faults[0]).not.toContain('hunter2')
  },
)

test.each([
  ['--store sqlite:/home/ada/shop.db', '/home/ada'],
  ['--store sqlite:/tmp/shop.db', '/tmp'],
  ['--store sqlite:/var/lib/greenroom-shop/shop.db', 'ReadWritePaths='],
  ['--store postgres://localhost/shop?sslrootcert=/root/ca.pem', '/root/ca.pem'],
  ['--allow-spawn /home', '/home'],
  ['--listen sp+ipc:///srv/socket', 'ReadWritePaths='],
  ['--metrics nonsense', 'nonsense'],
  ['--metrics :7070 --dashboard', 'both'],
  ['--announce host:port', 'announce'],
  ['--allow-code --max-actors 5000', '5000'],
  ['--relay offer --listen 127.0.0.1:0', 'relay'],
])('install refuses %s', async (flags, named) => {
  expect(await faultsOf(flags)).toContain(named)
})

test.each([
  ['--store sqlite:/var/lib/greenroom/shop.db', ''],
  ['--store sqlite:/tmp/shop.db', 'PrivateTmp=no\nReadWritePaths=/srv \\\n -/tmp/'],
  ['--store sqlite:/var/lib/shop/shop.db', 'StateDirectory=shop'],
  ['--allow-spawn /home', 'ProtectHome=read-only'],
])('install takes %s with the drop-in %j', async (flags, dropIn) => {
  expect(await faultsOf(flags, dropIn)).toBe('')
})

test('a port that is taken is refused, unless the host itself has it', async () => {
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  expect(await faultsOf(`--metrics :${port}`)).toContain(`port ${port}`)
  expect(await faultsOf(`--metrics :${port}`, '', `--dashboard :${port}`)).toBe('')
})
