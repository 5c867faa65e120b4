import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject, nodeBinary } from '../support/installed.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { hasTools } from '../support/tool.ts'

useRuntimeDir()

const PROGRAM = `import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'
import { expose, openNursery, run } from 'greenroom'
export const price = (item) => item * 10
const shop = expose(import.meta, { price }, 'shop')
if (import.meta.main) await run(async () => {
  console.log(await openNursery(async (nursery) => (await nursery.runInActor('child', price, 1)).result()))
  const flags = ['--mesh', 'market', '--rep', 'ipc://rep', '--can', 'call shop#price']
  const bridge = spawn(process.execPath, ['node_modules/.bin/greenroom', 'nng', ...flags], { timeout: 50_000 })
  await once(bridge.stdout, 'data')
  const request = '{"actor":"shop","function":"shop#price","args":[14]}'
  console.log((await promisify(execFile)('nngcat', ['--req', '--dial', 'ipc://rep', '--raw', '--data', request])).stdout)
  bridge.kill()
  await once(bridge, 'close')
}, { mesh: 'market', name: 'shop', modules: [shop], listen: [process.argv[2]] })`

test.skipIf(!hasTools('nngcat'))(
  'on Node 22, the installed package answers nngcat from an actor on WebSocket or nanomsg',
  { timeout: INSTALL_MS },
  async () => {
    const [project, node] = await Promise.all([newProject(), nodeBinary('22.18.0')])
    onTestFinished(() => rm(project, { recursive: true, force: true }))
    await writeFile(join(project, 'main.js'), PROGRAM)
    for (const address of ['ws://127.0.0.1:0', 'sp+ipc://mesh.sock'])
      expect(await execute(node, ['main.js', address], project, { timeout: deadline(60_000) })).toBe(
        '10\n{"result":140}\n',
      )
  },
)
