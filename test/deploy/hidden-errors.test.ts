// Isolated: a process hides its variables for the rest of its life.
import { expect, test } from 'vitest'
import { valueHider } from '../../deploy/process/hidden-variables.ts'
import { hideValuesWith } from '../../node/errors/hidden-values.ts'
import { declareJobs, note, type Notes, serve, statsOf } from '../durable/timers/support.ts'
import { eventually } from '../support/eventually.ts'
import { failureOf } from '../support/failure-of.ts'

const SECRET = 'tok_5Hq81LmZx93Rw'
hideValuesWith(
  valueHider([
    ['TOKEN', SECRET],
    ['MODE', 'DECLINED'],
  ]),
)

test("a timer's stored error hides a secret, also where the text is cut", async () => {
  const charge = (_self: Notes, padding: number): never => {
    throw new Error(`${'x'.repeat(padding)}${SECRET}`, { cause: new Error(`${'y'.repeat(280)}${SECRET}`) })
  }
  const { replicas, inJob, log } = await serve(declareJobs({ charge }, { retries: { charge: { attempts: 1 } } }))
  await inJob('17', (self) => [0, 480].forEach((padding) => self.setTimer(`t${padding}`, 0, charge, padding)))
  await eventually('both are parked', async () => (await statsOf(replicas[0]!)).parkedTimers === 2)
  const shown = JSON.stringify([(await statsOf(replicas[0]!)).failures, log])
  expect(shown).toContain('Error: [TOKEN]')
  expect(shown).not.toContain(SECRET.slice(0, 6))
})

test("an error's properties hide a secret at any depth, and its code stays", async () => {
  const request: Record<string, unknown> = { url: new URL(`https://pay.example/?key=${SECRET}`) }
  request['self'] = request
  const properties = { code: 'DECLINED', input: SECRET, config: { headers: [`Bearer ${SECRET}`] }, request }
  const { inJob } = await serve(declareJobs({ note }))
  const thrown = async (error: unknown) => ((await failureOf(inJob('17', () => Promise.reject(error)))) as Error).cause
  expect(await thrown(Object.assign(new Error('no'), properties))).toMatchObject({
    code: 'DECLINED',
    input: '[TOKEN]',
    config: { headers: ['Bearer [TOKEN]'] },
    request: { url: { search: '?key=[TOKEN]' } },
  })
  expect(await thrown({ key: SECRET })).toEqual({ key: '[TOKEN]' })
})
