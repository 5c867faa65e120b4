import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Host, useStudio } from '../../../deploy/studio.ts'
import { command } from '../../../deploy/support.ts'
import { fixtureScript } from '../../../support/fixture-source.ts'

const studio = useStudio()

test('a deployment that rewrote its module passes the stored one on to a pool on another host', async () => {
  await using alpha = await new Host(studio, 'alpha', []).start()
  await using _beta = await new Host(studio, 'beta', []).start()
  const rewrite = "process.getBuiltinModule('fs').writeFileSync(import.meta.filename, 'broken')"
  const ask = "await openPool({ modules: [shop], on: 'beta', size: 1 }, (pool) => pool.run(price))"
  const file = studio.project.write('one', { serve: `${rewrite}; console.log('beta says', ${ask}); await sleep(1e9)` })
  await command(0, 'deploy', file, '--on', 'alpha', '--main', 'serve')
  expect(await alpha.program.waitForLine('beta says', 30_000)).toContain('one')
})

test('a user who follows the advice keeps the uploads, also after an undeploy and leave', async () => {
  await using alpha = await new Host(studio, 'alpha', []).start()
  const deploy = async (code: number, edition: string, ...flags: string[]): Promise<string> => {
    const script = fixtureScript(new URL('fixtures/uploader.ts', import.meta.url)).replaceAll('EDITION', edition)
    writeFileSync(join(studio.project.folder, 'server.js'), script)
    const { stdout, stderr } = await command(code, 'deploy', studio.project.folder, '--name', 'shop', ...flags)
    return stdout + stderr
  }
  await deploy(0, '1', '--on', 'alpha', '--command', 'node server.js')
  expect(await deploy(1, '2')).toMatch(/uploads\/1.*--persist/)
  expect(await deploy(0, '3', '--persist', './uploads/')).not.toContain('wrote files')

  const data = join(alpha.machine.state, 'data', 'studio')
  expect(JSON.stringify(await command(0, 'undeploy', 'shop'))).toContain(data)
  expect(JSON.stringify(await alpha.machine.run('leave'))).toContain(data)
  const uploads = globSync(join(data, '*/uploads/*')).map((file) => readFileSync(file, 'utf8'))
  expect(uploads.toSorted()).toEqual(['1', '3'])
})
