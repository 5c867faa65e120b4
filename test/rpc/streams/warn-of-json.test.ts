import { expect, onTestFinished, test } from 'vitest'
import { service, waitForActor, workflow } from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { Billing, exposeBilling, invoices } from '../fixtures/billing.ts'

const relay = workflow(import.meta, 'relay', async () => ({ items: (await waitForActor('billing')).run(invoices, 1) }))

test('the JSON of a stream stays empty and warns, and a run still cannot return a stream', async () => {
  const log: string[] = []
  onTestFinished(redirectLogs((line) => log.push(line)))
  await using mesh = await openTestMesh({ logLevel: 'warn', modules: [relay] })
  await mesh.startActor('billing', { modules: [exposeBilling(new Billing())], groups: ['billing'] })
  await mesh.act(async () => {
    await using stream = service('billing').run(invoices, 1)
    expect(JSON.stringify(stream)).toBe('{}')
    expect(log.join()).toMatch(/turned into JSON.*Readable\.from/)
    await relay.get('1').start()
    await expect(relay.get('1').result()).rejects.toThrow(/async iterable/)
  })
})
