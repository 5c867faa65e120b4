// Runs start scripts under npm and on a host, and compares what the program sees.
import { existsSync, readFileSync, realpathSync, rmSync, statSync } from 'node:fs'
import { get } from 'node:http'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { beforeEach, describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { execute } from '../support/installed.ts'
import { freePort, Site } from './site.ts'
import { hostHere, useStudio } from './studio.ts'
import { command } from './support.ts'

const studio = useStudio()
let site: Site
beforeEach(async () => {
  site = new Site(realpathSync(studio.folder), await freePort())
  await hostHere(studio)
})
const deploy = async (code: number, ...args: string[]): Promise<string> =>
  (await command(code, 'deploy', ...args)).stderr

/** Writes what it sees to the file `REPORT`. Under npm it then ends. */
const WITNESS = `
const fs = require('node:fs')
const opens = (path, flags) => { try { fs.closeSync(fs.openSync(path, flags)); return true } catch (error) { return error.code } }
const seen = {
  root: __dirname,
  cwd: process.cwd(),
  args: process.argv.slice(1),
  nodeArgs: process.execArgv,
  env: process.env,
  umask: process.umask(),
  parent: [typeof process.send, process.connected],
  devices: [opens('/dev/stdin', 'r'), opens('/dev/stdout', 'a'), opens('/dev/stderr', 'a')],
  isTerminal: [process.stdin.isTTY, process.stdout.isTTY],
  made: fs.existsSync('made') && fs.readFileSync('made', 'utf8'),
}
fs.writeFileSync(process.env.REPORT, JSON.stringify(seen))
if (process.env.GREENROOM_MESH) setInterval(() => {}, 1000)
`

/** What the manual names as different: the variables that describe npm, a shell or greenroom. */
const MAY_DIFFER =
  /^(npm_config_|npm_execpath$|npm_command$|INIT_CWD$|COLOR$|EDITOR$|PATH$|SHLVL$|OLDPWD$|_$|GREENROOM_)/

const PACKAGE = {
  name: '@acme/site',
  version: '1.2.3',
  bin: './see.js',
  engines: { node: '>=20' },
  config: { port: 80, db: { host: 'db.example', pool: [1, { max: 2 }] }, off: false, none: null, on: true },
  workspaces: ['apps/*'],
}
const API = {
  name: 'api',
  version: '4.5.6',
  config: { db: { host: 'its own' } },
  scripts: { start: 'node ../../see.js api' },
}

const SCRIPTS: Record<string, string>[] = [
  { start: 'node see.js $npm_package_config_db_host "$npm_package_config_db_pool_1_max" *.json' },
  { start: `A='x  y' B="$npm_package_name" node --no-warnings see.js '$A' "\${UNSET:-default}" $((6 * 7))` },
  { prestart: 'export LOST=1 && echo early > made', start: 'node see.js' },
  { start: 'A=1 sh -c "echo \\$A > made" && node see.js' },
  { start: 'set -a && . ./vars && set +a && LOCAL=1 && node see.js $LOCAL' },
  { start: 'echo token > made && read -r TOKEN < made && export TOKEN && node see.js' },
  { start: ': ${LEVEL:=info} && readonly FIXED=1 && true && umask 027 && node see.js $LEVEL $FIXED' },
  { start: 'export $(cat vars | xargs) && cd apps && node ../see.js' },
  { start: 'test -f absent && export A=1 || export A=2; node see.js' },
  { start: 'node see.js | cat' },
  { start: 'NODE_OPTIONS=--no-deprecation exec node see.js' },
  { start: 'npm run serve -- --flag "a b"', preserve: 'echo hook > made', serve: 'env MODE=live node see.js' },
  { start: 'npm start --workspace api' },
  { start: 'cd apps/api && npm start' },
]

test.each(SCRIPTS)('%j runs as under npm', async (scripts) => {
  const report = join(studio.folder, 'report')
  site.put('package.json', JSON.stringify({ ...PACKAGE, scripts }))
  site.put('apps/api/package.json', JSON.stringify(API))
  site.put('see.js', WITNESS)
  site.put('vars', 'FROM_FILE=yes\n')
  const takeReport = (): object => {
    const json = readFileSync(report, 'utf8')
    rmSync(report)
    const seen = JSON.parse(json.replaceAll(JSON.parse(json).root, 'ROOT'))
    return { ...seen, env: Object.fromEntries(Object.entries(seen.env).filter(([name]) => !MAY_DIFFER.test(name))) }
  }

  await deploy(0, site.folder, '--on', 'alpha', '--env', `REPORT=${report}`)
  await eventually('it has reported', () => existsSync(report) && statSync(report).size > 0)
  const deployed = takeReport()
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_(package|lifecycle|config_local)_/.test(name))
  // The pipe stands for a service manager's or a container's.
  await execute('sh', ['-c', 'npm start < /dev/null 2>&1 | cat'], site.folder, {
    env: { ...Object.fromEntries(inherited), NODE_ENV: 'production', REPORT: report },
  })
  expect(deployed).toEqual(takeReport())
})

test('a variable with a dot reaches the first part and the server, also in a pipe', async () => {
  for (const script of ['node first.js && node server.js', 'node first.js && node server.js | cat']) {
    site.script(script)
    site.put('first.js', "require('assert').equal(process.env['db.url'], 'x')")
    await deploy(0, site.write('one'), ...site.flags, '--stop-first', '--env', 'db.url=x', '--env', 'a-b=y')
    expect(JSON.parse(await site.get('/env'))).toMatchObject({ 'db.url': 'x', 'a-b': 'y' })
  }
})

test("a host whose Node does not meet 'engines' says so, also when the start fails", async () => {
  const write = (node: string, top = ''): string => {
    site.put('package.json', JSON.stringify({ name: 'site', engines: { node } }))
    return site.write('one', { top })
  }
  expect(await deploy(0, write('18.x || >=20'), ...site.flags)).not.toContain('asks for Node')
  expect(await deploy(0, write('^18.17'))).toContain('asks for Node ^18.17')
  expect(await deploy(1, write('>=99', 'import.future'))).toContain('asks for Node >=99')
})

test('a server that checks Host passes --health with its URL, and the failure without names that', async () => {
  const isOwn = "headers.host === 'shop.example' && headers['x-forwarded-proto'] === 'https'"
  site.write('one', {
    routes: `healthz: (response, { headers } = response.req) => (response.statusCode = ${isOwn} ? 200 : 403)`,
  })
  expect(await deploy(1, site.folder, ...site.flags, '--health', '/healthz', '--start-timeout', '3s')).toContain(
    '--health https://DOMAIN/healthz',
  )
  await deploy(0, site.folder, ...site.flags, '--health', 'https://shop.example/healthz')
  await deploy(0, site.folder, '--env', 'A=1')
})

test.each(
  Object.entries({
    connects: `require('net').connect(process.env.PORT, 'localhost', () => server.listen(0)).on('error', () => server.listen(process.env.PORT))`,
    'listens at other addresses': `void (function probe([host, ...rest]) {
    const test = require('net').createServer(() => {}).on('error', () => server.listen(0))
    test.listen(process.env.PORT, host, () => {
      const { port } = test.address()
      test.close(() => (rest.length > 0 ? probe(rest) : server.listen(port)))
    })
  })(['0.0.0.0', '127.0.0.1', undefined])`,
  }),
)('a server that first %s to test its port is replaced without a lost request', async (_how, listen) => {
  await deploy(0, site.write('one', { listen }), ...site.flags)
  expect(await site.underLoad(() => deploy(0, site.write('two', { listen })))).toEqual(['one', 'two'])
})

describe('a Unix socket', () => {
  let socketPath: string
  beforeEach(() => {
    socketPath = join(studio.folder, 'site.sock')
  })
  const ask = async (): Promise<string> =>
    await new Promise((resolve) =>
      get({ socketPath, agent: false }, (answer) => resolve(text(answer))).on('error', (error) =>
        resolve(String(error)),
      ),
    )

  test('loses no request to a rollout or a broken version, keeps its mode, and goes with an undeploy', async () => {
    const listen = `server.listen('${socketPath}', () => fs.chmodSync(server.address(), 0o660)); process.on('SIGTERM', () => server.close())`
    await deploy(0, site.write('one', { listen }), '--on', 'alpha', '--instances', '2')
    const answers = new Set<string>()
    let isOver = false
    const asking = (async () => {
      while (!isOver) answers.add(await ask())
    })()
    await deploy(1, site.write('broken', { listen, top: 'setTimeout(() => process.exit(3), 300)' }))
    await deploy(0, site.write('two', { listen }))
    isOver = true
    await asking
    expect([...answers]).toEqual(['one', 'two'])
    expect(statSync(socketPath).mode & 0o777).toBe(0o660)
    await command(0, 'undeploy', 'site')
    expect([socketPath, join(studio.folder, '.site.sock.greenroom')].filter(existsSync)).toEqual([])
  })

  test('comes back if a version removes its file at its start and at its exit', async () => {
    const top = `const remove = () => fs.rmSync('${socketPath}', { force: true }); remove(); process.on('SIGTERM', () => (remove(), process.exit()))`
    const listen = `server.listen({ path: '${socketPath}' })`
    await deploy(0, site.write('one', { top, listen }), '--on', 'alpha')
    await deploy(1, site.write('broken', { top, listen: 'process.exit(3)' }))
    expect(await ask()).toBe('one')
    await deploy(0, site.write('two', { top, listen }))
    await eventually('it answers', async () => (await ask()) === 'two')
  })

  test('of another protocol is not removed by the version that it replaces', async () => {
    const listen = (edition: string): string => `fs.rmSync('${socketPath}', { force: true })
      const control = require('net').createServer((socket) => socket.end('${edition}')).listen('${socketPath}')
      process.on('SIGTERM', () => control.close())`
    for (const edition of ['one', 'two'])
      await deploy(0, site.write(edition, { listen: listen(edition) }), '--on', 'alpha')
    expect(await text(connect(socketPath))).toBe('two')
  })
})
