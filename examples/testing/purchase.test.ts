import { expect, test } from 'vitest'
import { workflow } from 'greenroom'
import { checkWorkflows } from 'greenroom/testing'

const charges = new Set<string>() // Stands for a bank, which charges once for each key.

const purchase = workflow(import.meta, 'purchase', async (flow) => {
  try {
    await flow.step('charge', ({ id }) => void charges.add(id))
    await flow.sleep('cool-off', 86_400_000)
    await flow.step('ship', () => 'shipped')
  } catch (error) {
    await flow.shield(() => flow.step('refund', () => charges.clear(), { attempts: Infinity }))
    throw error
  }
})

test('a purchase is shipped or refunded', () =>
  checkWorkflows({ modules: [purchase] }, async () => {
    charges.clear()
    await purchase.get('17').start()
    const [{ status }] = await Promise.allSettled([purchase.get('17').result()])
    expect(charges.size).toBe(status === 'fulfilled' ? 1 : 0)
  }))
