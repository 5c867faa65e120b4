import { get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { hasTools } from '../support/tool.ts'
import { underWrk } from '../support/wrk.ts'
import { unusedPort, WebHost } from './support/web-host.ts'

const MIN_ROLLOUTS = 2
/** A slow machine goes on with more rollouts until it has served this many. */
const MIN_REQUESTS = 1_000

useScaledWaits()
expectNothingLeft()

async function answerOf(port: number): Promise<string> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get({ host: '127.0.0.1', port, agent: false }, resolve).on('error', reject)
  })
  return await text(response)
}

test.skipIf(!hasTools('wrk')).for([
  { how: 'keep-alive', headers: [] },
  { how: 'a connection for each', headers: ['Connection: close'] },
])('rollouts cut no request, with $how', { timeout: 2 * INSTALL_MS }, async ({ headers }, { annotate }) => {
  await using host = await WebHost.start()
  const port = await unusedPort()
  await host.deploy('edition 0', port)
  let requests = 0
  for (let round = 1; round <= MIN_ROLLOUTS || requests < MIN_REQUESTS; round++) {
    const report = await underWrk(port, async () => await host.deploy(`edition ${round}`, port), headers)
    expect(report.failures).toEqual([])
    expect(await answerOf(port)).toBe(`edition ${round}`)
    requests += report.requests
  }
  await annotate(`${requests} requests`)
})
