import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'rolldown'
import { beforeEach, describe, expect, test } from 'vitest'
import { observeMesh, type Portal } from '../../../index.ts'
import { greenroom, startGreenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { fixtureSource } from '../../support/fixture-source.ts'
import { deadline } from '../../support/headroom.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { GREENROOM, Session } from './support/session.ts'

const MESH = 'studio'
const LIBRARY = fileURLToPath(new URL('../../../index.ts', import.meta.url))
const OBSERVE = fileURLToPath(new URL('../../../observe.ts', import.meta.url))
const FILES = {
  'package.json': '{ "name": "shop", "type": "module" }',
  'node_modules/rates/package.json': '{ "name": "rates", "version": "1.0.0" }',
  'node_modules/rates/index.js': `exports.rate = async function rate(item) {
  await null
  throw new RangeError('no rate for ' + item)
}`,
}

describe.skipIf(process.platform !== 'linux')('debugging shipped code', { timeout: deadline(90_000) }, () => {
  const directory = useRuntimeDir()
  expectNothingLeft()
  let project: string

  beforeEach(() => {
    project = join(directory.path, 'Zoë (shop)')
    const files = new Map(Object.entries(FILES))
    for (const path of ['main.ts', 'shop.ts', 'lib/tax.ts'])
      files.set(path, fixtureSource(new URL(`fixtures/shipped/${path}`, import.meta.url), relative(project, LIBRARY)))
    for (const [path, text] of files) {
      mkdirSync(dirname(join(project, path)), { recursive: true })
      writeFileSync(join(project, path), text.replace('greenroom/observe', relative(project, OBSERVE)))
    }
  })

  async function startHost(): Promise<AsyncDisposable> {
    const host = await startGreenroom(
      'up',
      '--mesh',
      MESH,
      '--name',
      'alpha',
      '--allow-code',
      '--allow-debug',
      '--listen',
      '127.0.0.1:0',
    )
    await host.waitForLine('accepts their code', 20_000)
    return { [Symbol.asyncDispose]: async () => await stop(host) }
  }

  /** Ships the project, and then changes it: what the debugger lists must be what runs. */
  async function serve(): Promise<AsyncDisposable & { miner: Portal; program: Program }> {
    await using stack = new AsyncDisposableStack()
    stack.use(await startHost())
    const program = stack.adopt(await startProgram(join(project, 'main.ts')), stop)
    await program.waitForLine('serving', 30_000)
    writeFileSync(join(project, 'shop.ts'), '// edited\n'.repeat(30))
    const observer = stack.use(await observeMesh({ mesh: MESH }))
    const miner = observer.portal((await observer.members()).find(({ name }) => name === 'miner')!)
    return Object.assign(stack.move(), { miner, program })
  }

  test("every kind of stop shows the user's path and the source that runs", async () => {
    await using served = await serve()
    using session = new Session(directory.path, [...GREENROOM, 'debug', 'miner', '--mesh', MESH])
    await session.see(/running[^]*miner>$/)
    for (const [name, place, source] of [
      ['price', 'shop.ts:6', "> +6 +throw new RangeError\\('no price"],
      // This error has no frames but those of its stack.
      ['load', 'shop.ts:9', '> +9 +await new Promise'],
      ['wait', 'shop.ts:12', '> 12 +await breakpoint'],
      ['halt', 'shop.ts:15', '> 15 +debugger'],
      ['rate', 'node_modules/rates/index.js:3', "> 3 +throw new RangeError\\('no rate"],
    ]) {
      const called = served.miner.call(`shop#${name}`, 'gold').catch(() => {})
      await session.see(new RegExp(`${source}[^]*miner>$`))
      expect(await session.type('where')).toContain(`Zoë (shop)/${place}`)
      await session.type('continue', /running[^]*miner>$/)
      await called
    }
    expect(session.text).not.toMatch(/trees|edited/)
  })

  test("a deployment's stop shows the user's path and the source in its working copy", async () => {
    await using _host = await startHost()
    expect(
      (await greenroom('deploy', join(project, 'shop.ts'), '--on', 'alpha', '--trial', '0', '--mesh', MESH)).code,
    ).toBe(0)
    writeFileSync(join(project, 'shop.ts'), '// edited\n'.repeat(30))
    using session = new Session(directory.path, [...GREENROOM, 'debug', 'shop', '--mesh', MESH])
    await session.see(/running[^]*shop>$/)
    const called = greenroom('call', 'shop', 'shop#price', '1', '--mesh', MESH)
    await session.see(/> +6 +throw new RangeError[^]*shop>$/)
    expect(await session.type('where')).toContain('Zoë (shop)/shop.ts:6')
    await session.type('continue', /running[^]*shop>$/)
    expect((await called).stderr + session.text).not.toContain('/code/copies/')
  })

  test("a program's own prompt follows the source map of a shipped build", async () => {
    await using _host = await startHost()
    await build({
      input: [join(project, 'main.ts'), join(project, 'shop.ts')],
      external: [/(index|observe)\.ts$/, 'rates', /^node:/],
      treeshake: false,
      output: { dir: project, sourcemap: true, minify: false },
    })
    const command = [...GREENROOM, 'run', '--debug', join(project, 'main.js'), 'fail']
    using session = new Session(directory.path, command)
    expect(await session.see(/miner>$/)).toMatch(/> +6 +throw new RangeError[^]*→ price +.*Zoë \(shop\)\/shop.ts:6/)
    await session.type('answer 50', /cost 50/)
    await session.expectExit(0)
  })

  test("the stack and the profile of a spinning actor have the user's paths", async () => {
    await using served = await serve()
    served.miner.call('shop#spin').catch(() => {})
    await served.program.waitForLine('spinning')
    const { stdout } = await greenroom('debug', '--stuck', 'miner', '--mesh', MESH)
    expect(stdout).toContain(`spin  ${join(project, 'shop.ts')}:20`)
    expect(stdout).toContain('> 20    while (Date.now() > 0);')
    const file = join(directory.path, 'a.cpuprofile')
    expect((await greenroom('profile', 'miner', '--for', '300ms', '-o', file, '--mesh', MESH)).stderr).toEqual(QUIET)
    expect(readFileSync(file, 'utf8')).toContain(`"url":"${pathToFileURL(join(project, 'shop.ts')).href}"`)
    await greenroom('kill', 'miner', '--mesh', MESH)
  })

  test("an attached debugger stops at breakpoints in the user's paths, also in a file that loads later", async () => {
    await using served = await serve()
    const attach = await startGreenroom('attach', 'miner', '--json', '--mesh', MESH)
    const socket = new WebSocket((JSON.parse(await attach.waitForLine('address', 20_000)) as { url: string }).url)
    const received: string[] = []
    socket.addEventListener('message', ({ data }) => received.push(String(data)))
    await once(socket, 'open')
    let id = 0
    const send = async (method: string, params?: object): Promise<object> => {
      socket.send(JSON.stringify({ id: ++id, method, params }))
      const reply = await eventually(method, () => received.find((text) => text.startsWith(`{"id":${id},"result"`)))
      return (JSON.parse(reply!) as { result: object }).result
    }
    await send('Debugger.enable')
    const file = join(project, 'lib', 'tax.ts')
    const url = pathToFileURL(file).href
    for (const place of [{ url }, { urlRegex: `^${RegExp.escape(file)}$` }, { urlRegex: '^(.*/)?lib/tax\\.ts$' }]) {
      const breakpoint = await send('Debugger.setBreakpointByUrl', { ...place, lineNumber: 2 })
      const seen = received.length
      const total = served.miner.call('shop#total', 4)
      await eventually('it pauses', () => received.slice(seen).some((text) => text.includes('"Debugger.paused"')))
      await send('Debugger.removeBreakpoint', breakpoint)
      await send('Debugger.resume')
      expect(await total).toBe(8)
    }
    expect(received.join()).toContain(`"url":"${url}"`)
    expect(received.join()).not.toMatch(/"(url|embedderName)":"[^"]*\/trees\//)
    socket.close()
    expect((await attach.waitForExit()).code).toBe(0)
  })
})

async function stop(program: Program): Promise<void> {
  program.kill('SIGTERM')
  await program.waitForExit(20_000)
}
