import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { joinMesh } from '../../../index.ts'
import { command, ShopProject } from '../../deploy/support.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { declare, until } from './support.ts'

const folder = useRuntimeDir()
const INDEX = new URL('../../../index.ts', import.meta.url).href
const options = { timeout: deadline(90_000) }

test("a deploy's trial fails if open runs do not fit, and says what to declare", options, async () => {
  const project = new ShopProject(folder.path)
  const deploy = async (code: number, steps: string[], changes = '{}') => {
    const top = `const { workflow } = await import(String('${INDEX}'));
      export const order = workflow(import.meta, 'order', async (flow) => {
        for (const name of ${JSON.stringify(steps)}) await flow.step(name, () => note(name))
        return await flow.receive('approval')
      }, { changes: ${changes} })`
    return await command(code, 'deploy', project.write('one', { top }), '--on', 'alpha', '--trial', '100ms')
  }
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true, profile: 'lan' })
  await deploy(0, ['charge'])
  const run = declare('order', async () => {}).get('17')
  await run.start()
  await until(run, 'waiting')

  expect((await deploy(1, ['fraud', 'charge'])).stderr).toMatch(/"17" of order .*added: { 'fraud'/)
  expect(await run.read()).toMatchObject({ status: 'waiting' })
  await deploy(0, ['fraud', 'charge'], '{ added: { fraud: null } }')
  await run.signal('approval', 'yes')
  expect([await run.result(), project.notes()]).toEqual(['yes', ['charge']])
})

test('saving a file under node --watch fails no run, even with one attempt and a broken version', options, async () => {
  const file = join(folder.path, 'main.mjs')
  const save = (version: number, before: string, step: string) =>
    writeFileSync(
      file,
      `import { run, sleep, workflow } from '${INDEX}'
      const job = workflow(import.meta, 'job', async (flow) => {
        try {
          ${before}
          await flow.step('first', () => console.log('first'))
          return await flow.step('work', async () => { console.log('working in ${version}'); ${step} }, { attempts: 1 })
        } catch (error) { await flow.shield(() => flow.step('undo', () => console.log('undo'))); throw error }
      })
      await run(async () => { await job.get('1').start(); console.log('result', await job.get('1').result()) }, { mesh: 'dev', modules: [job] })`,
    )
  save(1, '', 'await sleep(1e6)')
  const program = await startProgram(file, { nodeArgs: ['--watch'] })
  try {
    await program.waitForLine('working in 1', 30_000)
    save(2, 'missing()', '')
    await program.waitForLine(/is stuck/, 30_000)
    save(3, '', "return 'done'")
    await program.waitForLine('result done', 30_000)
    await eventually('it has ended', () => program.stdout.join().includes('Completed running'))
    expect(program.stdout.join().match(/first|undo/g)).toEqual(['first'])
  } finally {
    program.kill('SIGTERM')
    await program.waitForExit()
  }
})
