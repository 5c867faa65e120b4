import { spawnSync } from 'node:child_process'
import { closeSync, existsSync, openSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import packageJson from '../../package.json' with { type: 'json' }
import { greenroomProcess } from './support/greenroom.ts'

test('--version prints the version of the package', async () => {
  expect(await greenroomProcess('--version')).toEqual({ code: 0, stdout: packageJson.version, stderr: '' })
})

test.skipIf(!existsSync('/dev/full'))('fails when stdout cannot be written, as on a full disk', () => {
  const command = fileURLToPath(new URL('../../cli/index.ts', import.meta.url))
  const full = openSync('/dev/full', 'w')
  const { status, stderr } = spawnSync(process.execPath, [command, 'context', 'list', '--json'], {
    stdio: ['ignore', full, 'pipe'],
    encoding: 'utf8',
  })
  closeSync(full)
  expect(JSON.parse(stderr)).toMatchObject({
    error: { code: 'NOT_WRITTEN', message: expect.stringContaining('ENOSPC') },
  })
  expect(status).toBe(1)
})
