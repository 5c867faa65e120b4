import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'vitest'
import { fixtureScript } from '../../support/fixture-source.ts'
import { execute } from '../../support/installed.ts'
import { sceneLimit } from './on-node.ts'

/** The packages of an OpenTelemetry SDK, with the version of the API that it needs. */
export function sdkPackages(major: 2 | 3): string[] {
  const [api, sdk] = major === 2 ? ['1.9.1', '2.12.2'] : ['1.10.0', '3.1.2']
  const parts = ['context-async-hooks', 'sdk-metrics', 'sdk-trace']
  return [`@opentelemetry/api@${api}`, ...parts.map((part) => `@opentelemetry/${part}@${sdk}`)]
}

const program = (sdkFolder: string): string =>
  fixtureScript(new URL('../fixtures/traced-shop.ts', import.meta.url)).replace('$SDK_FOLDER', sdkFolder)

/** Runs a program in the project. Its own spans must nest with those of a call to a child, and the call be counted. */
export async function expectTelemetry(project: string, sdkFolder = project): Promise<void> {
  await writeFile(join(project, 'traced.js'), program(sdkFolder))
  expect(JSON.parse(await execute(process.execPath, ['traced.js'], project, sceneLimit))).toEqual({
    path: ['outer', 'shop#price', 'shop#price', 'inner'],
    calls: 1,
  })
}
