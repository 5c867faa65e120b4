import { sleep, workflow } from 'greenroom'

export const report = workflow(import.meta, 'report', async (flow, pages: number) => {
  for (let page = 1; page <= pages; page++) {
    flow.show(`page ${page} of ${pages}`)
    await flow.step('render', () => sleep(1_000))
  }
})
