import { expect, test } from 'vitest'
import packageJson from '../../package.json' with { type: 'json' }
import { greenroom } from './support/greenroom.ts'

test('greenroom --version prints the version of the package', async () => {
  expect(await greenroom('--version')).toEqual({ code: 0, stdout: packageJson.version, stderr: '' })
})
