import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { findActors, waitForActor } from '../../index.ts'
import { type Ran, startInProcess } from '../cli/support/greenroom.ts'
import { deadline } from '../support/headroom.ts'
import { freePort } from './site.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command } from './support.ts'

const studio = useStudio()
vi.setConfig({ testTimeout: deadline(120_000), hookTimeout: deadline(60_000) })

/** Half of the tests' `--drain`, and of a pool's wait for a host. */
const PROMPT_MS = 15_000
const TOP = [
  "import { setTimeout as delay } from 'node:timers/promises'",
  "const tidy = async () => { await delay(2_000); note('tidied') }",
].join('; ')
const KIND =
  "const bump = (self) => ++self.state.n; export const tallies = entity(import.meta, 'tally', { bump }, { initial: () => ({ n: 0 }) })"

const up = async (): Promise<Host> => await new Host(studio, 'alpha', []).start()

async function deployMain(
  serve: string,
  { top = '', code = 0, drain = '30s', flags = [] as string[] } = {},
): Promise<Ran> {
  const file = studio.project.write('one', { top: `${TOP}; ${top}`, serve })
  return await command(code, 'deploy', file, '--on', 'alpha', '--main', 'serve', '--drain', drain, ...flags)
}

async function expectPrompt(action: () => Promise<unknown>): Promise<void> {
  const began = performance.now()
  await action()
  expect(performance.now() - began).toBeLessThan(PROMPT_MS)
}

async function undeploy(): Promise<void> {
  await expectPrompt(async () => await command(0, 'undeploy', 'shop'))
}

function inPool(body: string): string {
  return `await openPool({ modules: [shop], size: 1 }, async (pool) => { ${body} })`
}

function tidyAfter(wait: string): string {
  return `try { ${wait} } finally { await tidy() }`
}

describe('clean-up', () => {
  const EXITS = "process.once('SIGTERM', () => void tidy().then(() => process.exit(0)))"

  test.for([
    ['finally, after a signal', tidyAfter('await delay(1e9, 0, { signal: currentSignal() })')],
    ['finally, after work that no cancel reaches', tidyAfter('for (;;) { await delay(600); await sleep(0) }')],
    ['finally, after a task of a pool', inPool(tidyAfter('for (;;) await pool.run(price, 300)'))],
    ['finally, after a topic', inPool(tidyAfter("for await (const _ of await topic('news').subscribe());"))],
    ['a SIGTERM handler that exits', EXITS],
    ['a SIGTERM handler that does not exit', "process.on('SIGTERM', tidy); await new Promise(() => {})"],
    [
      'a main that awaits SIGTERM',
      "setInterval(() => {}, 99); await new Promise((go) => process.once('SIGTERM', go)); await tidy()",
    ],
  ] as const)('gets the time that it needs, and no more, in %s', async ([, serve]) => {
    await hostHere(studio)
    await deployMain(serve)
    await undeploy()
    expect(studio.project.notes()).toEqual(['tidied'])
  })

  test.for([
    ['SIGTERM to the root', async (alpha: Host) => await alpha.stop()],
    ["an operator's drain", async () => await command(0, 'drain', 'shop')],
  ] as const)('runs in order after %s', async ([, stop]) => {
    await using alpha = await up()
    const handlers = `onDrain(() => note('draining')); currentActor().onExit(() => note('exit')); ${EXITS}`
    await deployMain(`${handlers}; ${tidyAfter('await sleep(1e9)')}`)
    await stop(alpha)
    const expected = ['draining', 'tidied', 'exit', 'tidied']
    // oxlint-disable-next-line greenroom/scaled-timeouts -- the wait must stay shorter than the drain
    await expect.poll(() => studio.project.notes(), { timeout: PROMPT_MS }).toEqual(expected)
  })

  test.for([
    ['onDrain', 'onDrain(close)'],
    ['a SIGTERM handler', "process.on('SIGTERM', close)"],
  ] as const)('closes a server on a shared port in %s', async ([, register]) => {
    await hostHere(studio)
    const serve = `
      const server = process.getBuiltinModule('http').createServer((_, response) => response.end('open'))
      server.listen(Number(process.env.PORT), '127.0.0.1', deferReady())
      const close = () => server[Symbol.asyncDispose]().then(() => note('closed'))
      ${register}`
    const port = await freePort()
    await deployMain(serve, { flags: ['--port', String(port), '--health', '/'] })
    expect(await (await fetch(`http://127.0.0.1:${port}`)).text()).toBe('open')
    await undeploy()
    expect(studio.project.notes()).toEqual(['closed'])
  })

  test("can call the last member's entities", async () => {
    await hostHere(studio)
    const count = "async () => note(await tallies.get('a').run(bump))"
    await deployMain(`onDrain(${count}); try { await sleep(1e9) } finally { await shield(20_000, ${count}) }`, {
      top: KIND,
    })
    await undeploy()
    expect(studio.project.notes()).toEqual(['1', '2'])
  })

  test.for([
    ['finally', 'try { await sleep(1e9) } finally { await delay(1e9) }'],
    ['a SIGTERM handler', "process.on('SIGTERM', () => delay(1e9))"],
  ] as const)('that never ends in %s is cut off, with a warning that names --drain', async ([, serve]) => {
    await using alpha = await up()
    await deployMain(serve, { drain: '2s' })
    await undeploy()
    await expect.poll(() => alpha.program.stderr.join('\n')).toMatch(/\[shop\] greenroom: .*--drain/)
  })
})

test.for([
  ['a loop of plain timers', 'for (;;) await delay(50)'],
  ['an endless promise after a call', "await service('shops').run(price); await new Promise(() => {})"],
  ['an endless promise in a pool', inPool('await pool.run(price); await new Promise(() => {})')],
  ['a loop that catches everything', 'for (;;) await sleep(500).catch(() => {})'],
] as const)('a main that ignores its cancel in %s does not use up the drain', async ([, serve]) => {
  await hostHere(studio)
  await deployMain(serve, { flags: ['--group', 'shops'] })
  await undeploy()
})

describe('the start', () => {
  test("waits for children that start in turn, whose set-up may call their parent's group", async () => {
    await hostHere(studio)
    const top =
      "const connect = async () => note(await service('shops').run(price, 1_000)); const replicas = expose(import.meta, { connect }, 'replica')"
    const start =
      "for (const name of ['a', 'b']) await nursery.startActor(name, { modules: [replicas], setup: connect })"
    await deployMain(`await openNursery(async (nursery) => { ${start} })`, { top, flags: ['--group', 'shops'] })
    expect(studio.project.notes()).toEqual(['one', 'one'])
  })

  test('does not wait for a pool that has no host', async () => {
    await hostHere(studio)
    await expectPrompt(async () => await deployMain("await openPool({ modules: [shop], on: 'beta' }, () => {})"))
  })

  test('shows the error and line of a main whose process is slow to exit', async () => {
    await hostHere(studio)
    const top = "process.on('exit', () => { for (const end = Date.now() + 900; Date.now() < end; ); })"
    const { stderr } = await deployMain("throw new Error('no till')", { top, code: 1 })
    expect(stderr).toMatch(/no till[^]*shop\.ts:3/)
  })

  test.for(['broken.js', 'broken.ts', 'broken.cjs'])('shows the line of a syntax error in %s', async (name) => {
    await hostHere(studio)
    writeFileSync(join(studio.project.folder, name), '\nconst a = = 1')
    const { stderr } = await deployMain('', { top: `import './${name}'`, code: 1 })
    expect(stderr).toContain(`${name}:2`)
  })
})

test('a file serves what it re-exports and not what it imports, and --main takes the exported name', async () => {
  await hostHere(studio)
  const top = `${KIND}; export { serve }; export const hidden = expose(import.meta, { peek() {} }, 'hidden')`
  studio.project.write('one', { top, serve: 'note(arguments.length)' })
  const file = join(studio.project.folder, 'app.ts')
  writeFileSync(file, "import { hidden } from './shop.ts'\nexport { serve as open, tallies } from './shop.ts'")
  await command(0, 'deploy', file, '--on', 'alpha', '--main', 'open')
  const app = await waitForActor('app')
  expect(await app.call('tally#bump', 'a')).toBe(1)
  expect(await app.call('shop#price')).toBe('one')
  await expect(app.call('hidden#peek')).rejects.toThrow('does not expose')
  expect(studio.project.notes()).toEqual(['0'])
})

test('logs --follow shows old and new output of a deployment that has no actor', async () => {
  await hostHere(studio)
  const flag = join(studio.folder, 'stuck')
  const count = "for (let tick = 0; ; tick++) { console.log('tick', tick); await delay(100) }"
  const top = `if (process.getBuiltinModule('fs').existsSync(${JSON.stringify(flag)})) ${count}`
  await deployMain("console.log('open')", { top })
  writeFileSync(flag, '')
  await command(0, 'kill', 'shop')
  await expect.poll(() => findActors('shop'), { timeout: deadline(PROMPT_MS) }).toEqual([])
  const following = startInProcess('logs', 'shop', '--follow', '--mesh', 'studio')
  await following.waitForLine('stdout: open')
  await following.waitForLine('stdout: tick 30', PROMPT_MS)
  following.interrupt()
  await following.waitForExit()
})
