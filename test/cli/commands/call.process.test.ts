import { expect, test } from 'vitest'
import { type CallMeta, intercept, joinMesh } from '../../../index.ts'
import { Billing, exposeBilling } from '../../rpc/fixtures/billing.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { greenroom } from '../support/greenroom.ts'
import { mesh } from '../support/shown.ts'

useRuntimeDir()
expectNothingLeft()

test.each([
  ['call', 'billing#charge', '1 EUR'],
  ['stream', 'billing#invoices', 'EUR'],
])("%s gets past an interceptor's check with --meta", async (command, functionId, printed) => {
  const modules = [exposeBilling(new Billing())]
  await using _ = await joinMesh({ mesh: 'shown', name: 'billing', logLevel: 'silent', modules })
  const seen: CallMeta[] = []
  intercept({
    serve: ({ meta }, next) => {
      seen.push(meta)
      return meta.token === undefined ? next(new Error('no token')) : next()
    },
  })
  const ask = (...meta: string[]) => greenroom(command, 'billing', functionId, '1', ...meta, ...mesh)
  expect((await ask()).stderr).toContain('no token')
  const { code, stdout } = await ask('--meta', 'token=old', '--meta', 'token=YQ==', '--meta=n=1e3', '--meta', 'empty=')
  expect({ code, stdout }).toEqual({ code: 0, stdout: expect.stringContaining(printed) as string })
  expect(seen).toEqual([{}, { token: 'YQ==', n: '1e3', empty: '' }])
})

test.each([
  ['no value', 'token', 'give key=value'],
  ['no key', '=secret', 'give key=value'],
  ['too many bytes', `token=${'x'.repeat(9_000)}`, 'over 8192 bytes'],
])('--meta with %s is refused before connecting', async (_what, entry, cure) => {
  const { code, stderr } = await greenroom('call', 'billing', 'billing#charge', '--meta', entry, ...mesh)
  expect(code).not.toBe(0)
  expect(stderr).toContain(cure)
})
