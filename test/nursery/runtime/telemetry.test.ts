import { expect, onTestFinished, test } from 'vitest'
import { redirectLogs } from '../../../node/actor/log.ts'
import { currentTracing } from '../../../node/scopes/tracing.ts'
import { findTracing, hasMeters } from '../../../nursery/runtime/telemetry.ts'

test.each([
  [1, '1.2.0'],
  [1, '1.11.0-rc.1'],
  [2, '2.0.0'],
])('an SDK that is registered with API %i, version %s, causes one warning for each signal', async (major, version) => {
  const key = Symbol.for(`opentelemetry.js.api.${major}`)
  Reflect.set(globalThis, key, { version, trace: {}, metrics: {} })
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  onTestFinished(() => void Reflect.deleteProperty(globalThis, key))
  for (let i = 0; i < 2; i++) {
    await findTracing()
    expect(await hasMeters()).toBe(false)
  }
  expect(currentTracing()).toBeUndefined()
  expect(lines).toEqual(
    ['spans', 'metrics'].map((what) =>
      expect.stringContaining(`no ${what}, because the SDK was registered with @opentelemetry/api ${version}`),
    ),
  )
})
