import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { fixtureScript } from '../support/fixture-source.ts'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { hasTools } from '../support/tool.ts'

useRuntimeDir()

const PROGRAM = fixtureScript(new URL('fixtures/nng-shop.ts', import.meta.url))

test.skipIf(!hasTools('nngcat'))(
  'the installed package answers nngcat from an actor on WebSocket or nanomsg',
  { timeout: INSTALL_MS },
  async () => {
    const project = await newProject()
    onTestFinished(() => rm(project, { recursive: true, force: true }))
    await writeFile(join(project, 'main.js'), PROGRAM)
    for (const address of ['ws://127.0.0.1:0', 'sp+ipc://mesh.sock'])
      expect(
        await execute(process.execPath, ['main.js', address, String(deadline(50_000))], project, {
          timeout: deadline(60_000),
        }),
      ).toBe('10\n{"result":140}\n')
  },
)
