import { mkdtemp, realpath, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, onTestFinished, test } from 'vitest'
import { INSTALL_MS, npm, packedTarball } from '../support/installed.ts'
import { expectTelemetry, sdkPackages } from './support/opentelemetry.ts'

describe.each([2, 3] as const)('OpenTelemetry SDK %i', (major) => {
  test.each(['before', 'after'])(
    'gets spans and metrics when it is installed %s greenroom',
    async (when) => {
      const project = await realpath(await mkdtemp(join(tmpdir(), 'greenroom-otel-')))
      onTestFinished(async () => await rm(project, { recursive: true, force: true }))
      await writeFile(join(project, 'package.json'), '{ "type": "module" }')
      const steps = [sdkPackages(major), [await packedTarball()]]
      for (const packages of when === 'before' ? steps : steps.toReversed())
        await npm(['install', ...packages], project)
      await expectTelemetry(project)
    },
    INSTALL_MS,
  )
})
