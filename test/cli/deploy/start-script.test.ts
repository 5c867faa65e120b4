import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, utimes } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { planStart, type StartPlan } from '../../../deploy/start/start-script.ts'
import { writeFiles } from '../../package/support/workspace.ts'

const SCRIPTS = {
  build: 'tsc',
  preserve: 'A=1 check',
  serve: 'node app.js',
  postserve: 'tidy',
  either: 'a || b',
  loop: 'npm run loop',
  'start:prod': 'node dist/main',
}

async function project(
  files: Record<string, string> = {},
  manifest: object = { scripts: SCRIPTS, workspaces: ['api'] },
): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'greenroom start-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await writeFiles(folder, {
    'package.json': JSON.stringify(manifest),
    'app.js': '',
    'src/app.ts': '',
    'api/package.json': '{ "name": "@shop/back", "scripts": { "start": "listen" } }',
    'node_modules/.bin/listen': '',
    'exec.sh': '#!/bin/sh\nmigrate\nexec node app.js\n',
    'child.sh': 'node app.js\n',
    ...files,
  })
  return folder
}

const CHECK = '( export A=1 && check )'
const SERVE = "export npm_lifecycle_event=serve npm_lifecycle_script='node app.js'"
const IN_API = [
  'cd api',
  'export PATH="$PWD"/node_modules/.bin:"$PATH"',
  'export npm_package_name=@shop/back npm_package_json="$PWD"/package.json',
  'export npm_lifecycle_event=start npm_lifecycle_script=listen',
].join(' && ')

describe('planStart', () => {
  test.each<[string, Partial<StartPlan>]>([
    ['node app.js', {}],
    [' “node app.js”\r\n', {}],
    ['exec node app.js; ', {}],
    ['node app.js # a && b', {}],
    [`sh -c 'a && node app.js'`, { before: 'a' }],
    ['a&&b &&\n node app.js', { before: 'a && b' }],
    ['A=1 B="x y" node app.js', { setup: 'export A=1 && export B="x y"' }],
    ['env A=1 cross-env "B=x y" node app.js', { setup: 'export A=1 && export "B=x y"' }],
    ['A=1 check && node app.js', { before: CHECK }],
    ['set -a && source vars && node app.js', { setup: 'set -a && . ./vars' }],
    ['cd api && a && umask 77 && b', { before: 'cd api && a', setup: 'cd api && umask 77', run: 'b' }],
    ['npm run -s serve -- -p $PORT', { before: CHECK, setup: SERVE, run: 'node app.js -p $PORT' }],
    ['pnpm serve -p 1', { before: CHECK, setup: SERVE, run: 'node app.js -p 1' }],
    ['yarn run serve', { before: CHECK, setup: SERVE }],
    ['node --run serve -- -p 1', { run: 'node app.js -p 1' }],
    ['npm run serve && b', { before: `${CHECK} && node app.js && tidy`, run: 'b' }],
    ['npm run either && node app.js', { before: '( a || b )' }],
    ['npm run absent --if-present && node app.js', {}],
    ['cd api && npm start', { setup: IN_API, run: 'listen' }],
    ['npm start --prefix=api', { setup: IN_API, run: 'listen' }],
    ['npm start -w api', { setup: IN_API, run: 'listen' }],
    ['npm run start --workspace=@shop/back', { setup: IN_API, run: 'listen' }],
    ['pnpm --filter back start', { setup: IN_API, run: 'listen' }],
    ['pnpm -F ./api run start', { setup: IN_API, run: 'listen' }],
    ['yarn workspace @shop/back start', { setup: IN_API, run: 'listen' }],
    ['read A < file && exec 2>&1 && node app.js', { setup: 'read A < file && exec 2>&1' }],
    ['npx -y listen -s', { run: 'listen -s' }],
    ['pnpm exec listen', { run: 'listen' }],
    ['yarn listen', { run: 'listen' }],
    ['tsx src/app.ts --no-cache', { run: 'node --import tsx src/app.ts --no-cache' }],
    ['tsx --tsconfig a.json src/app', { setup: 'export TSX_TSCONFIG_PATH=a.json', run: 'node --import tsx src/app' }],
  ])('makes the server of %j the process that exec starts', async (command, expected) => {
    const { before, setup, run, isSimple, notes } = planStart(await project(), command)
    expect({ before, setup, run, isSimple, notes }).toEqual({
      run: 'node app.js',
      isSimple: true,
      notes: [],
      ...expected,
    })
  })

  test.each([
    `node app.js 'a && b' "c | \\" d" e\\;f g#h`,
    'listen -p ${PORT:-3000} "$(a "b" | c)" $((1 + 2)) `a; b`',
    'node app.js >> out.log 2>&1',
    'node -r dotenv/config --title shop app',
    `node -e 'require("./absent.js")'`,
    'node $ENTRY',
    'next start site',
    'sh exec.sh',
  ])('leaves %j as it is', async (command) => {
    expect(planStart(await project(), command)).toMatchObject({ run: command, isSimple: true })
  })

  test.each([
    ['node app.js | pretty "-c"', 'node app.js, pretty -c'],
    ['npm run build; tsx src/app.ts', 'tsc, node --import tsx src/app.ts'],
    ['a & b', 'a, b'],
    ['if a; then b; else (c); fi', 'a, b, c'],
    ['./child.sh', './child.sh, node app.js'],
    ['tsx watch src/app.ts', 'tsx watch src/app.ts'],
    ['nest start --watch', 'nest start --watch'],
    ['nodemon app.js', 'nodemon app.js'],
    ['npm start -w api -w web', 'npm start -w api -w web'],
    ['pnpm --filter back... start', 'pnpm --filter back... start'],
  ])('finds the commands of %j, whose server is a child process', async (command, expected) => {
    const { isSimple, commands } = planStart(await project(), command)
    expect(isSimple).toBe(false)
    expect(commands.map((words) => words.join(' ')).join(', ')).toBe(expected)
  })

  test.each([
    'A="x  y" B=$A printenv B',
    'A=1 printenv A && echo "[$A]"',
    'cd api && ls && export A=2 && ls -d ../api "$PWD"',
    'for a in 1 2; do A=$a printenv A; done # comment',
    'false && echo a || A=b printenv A | tr b c',
    'echo a; echo b &',
    'case a in a|b) echo yes;; *) echo no;; esac',
    'cat <<END\nA=1  tsx a\nEND',
  ])('keeps the meaning of %j', async (command) => {
    const cwd = await project()
    const sh = (script: string): string => execFileSync('sh', ['-c', script], { cwd, encoding: 'utf8' })
    const { before = ':', setup = ':', run, isSimple } = planStart(cwd, command)
    expect(sh(before) + sh(`${setup} && ${isSimple ? 'exec' : ''} ${run}`)).toBe(sh(command))
  })

  test.each([
    ['npm install --offline --no-audit', true],
    ['npm install --offline --no-audit --omit=dev', false],
  ])('lets %j install development packages in production: %s', async (install, isInstalled) => {
    const cwd = await project({ 'tool/package.json': '{ "name": "tool" }' }, { devDependencies: { tool: 'file:tool' } })
    const env = { PATH: process.env['PATH'], HOME: cwd, NODE_ENV: 'production' }
    execFileSync('sh', ['-c', planStart(cwd, `${install} && node app.js`).before!], { cwd, env })
    expect(existsSync(join(cwd, 'node_modules/tool'))).toBe(isInstalled)
  })

  test.each<[object, Record<string, string>, Partial<StartPlan>]>([
    [
      { scripts: { prestart: 'cd api && a', start: 'b' } },
      { 'server.js': '' },
      { script: 'b', before: '( cd api && a )' },
    ],
    [{ main: 'app.js' }, { 'server.js': '' }, { run: 'node server.js' }],
    [{ main: 'my $app.js' }, { 'my $app.js': '' }, { run: `node 'my $app.js'` }],
    [{}, { 'package.json': '\uFEFF{ "main": "app" }\r\n' }, { run: 'node app' }],
  ])('prefers the start script, then server.js, then main: %j', async (manifest, files, expected) => {
    expect(planStart(await project(files, manifest), undefined)).toMatchObject(expected)
  })

  test.each(['out/boot.js', 'out/src/boot.js'])('builds a Nest project once, and runs its %s', async (output) => {
    const cwd = await project({
      'nest-cli.json': '{ "entryFile": "boot" }',
      'tsconfig.json': '{ "compilerOptions": {\n// "outDir": "old",\n"outDir": "./out", } }',
    })
    const { before, run, isSimple, notes } = planStart(cwd, 'nest start -- -v')
    expect({ before, isSimple }).toEqual({ before: 'nest build', isSimple: true })
    expect(notes.join()).toContain(`--command 'npm run start:prod'`)
    await writeFiles(cwd, { [output]: '' })
    expect(execFileSync('sh', ['-c', `echo ${run}`], { cwd, encoding: 'utf8' })).toBe(
      `node --enable-source-maps ${output} -v\n`,
    )
  })

  test.each([
    [undefined, 'has no "start" script and no "main"'],
    ['', 'starts no program'],
    ['A=1', 'starts no program'],
    ['npm run sevre', 'has no script "sevre": add it, or run one of build, '],
    ['node "app.js', 'sh cannot read'],
    ['node app.js &&', 'sh cannot read'],
    ['npm run loop', 'runs itself'],
    ['npm run start:prod', "dist/main, which does not exist: run 'npm run build'"],
    ['node -r ./app.js --enable-source-maps dist/a.js', 'dist/a.js, which does not exist'],
    ['fastify start -l info dist/a.js', 'dist/a.js, which does not exist'],
    ['next start -p $PORT', ".next has no production build: run 'npm run build'"],
  ])('refuses %j', async (command, message) => {
    const folder = await project()
    expect(() => planStart(folder, command)).toThrow(message)
  })

  test('has a first part that goes on after a failed command, but not after a failed cd', async () => {
    const cwd = await project()
    const lenient = (command: string) =>
      spawnSync('sh', ['-c', planStart(cwd, command).lenientBefore!], { cwd, encoding: 'utf8' })
    expect(lenient('false && cd api && ls && node app.js')).toMatchObject({ status: 1, stdout: 'package.json\n' })
    expect(lenient('true && cd absent && ls && node $ENTRY').stdout).toBe('')
    expect(lenient('true && true && node app.js').status).toBe(0)
  })

  test('refuses a missing or broken package.json', async () => {
    const folder = await project({ 'package.json': '{ "main": ' })
    expect(() => planStart(folder, 'a')).toThrow('is not a JSON object')
    expect(() => planStart(join(folder, 'src'), 'a')).toThrow('has no package.json')
  })

  test.each([
    ['npm run build && node dist/absent.js', []],
    [
      'migrate && node dist/absent.js',
      ["dist/absent.js does not exist: unless the start makes it, run 'npm run build' first"],
    ],
    ['node dist/main', ["src/app.ts is newer than dist: to deploy that change, run 'npm run build' first"]],
    ['node build/main', []],
    ['export A=$(date) && node app.js', []],
    ['export A=$(date) && a && node app.js', [expect.stringContaining('again for each instance')]],
    ['npx absent', [expect.stringMatching(/each host needs npx.*download absent/)]],
  ])('notes only what %j may lack', async (command, notes) => {
    const folder = await project({ 'dist/main.js': '', 'build/main.js': '', 'build/rebuilt.js': '' })
    for (const file of ['dist/main.js', 'build/main.js']) await utimes(join(folder, file), 1, 1)
    expect(planStart(folder, command).notes).toEqual(notes)
  })
})
