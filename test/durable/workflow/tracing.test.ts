import { expect, test } from 'vitest'
import { drawn, startTracingSdk } from '../../telemetry/support/tracing-sdk.ts'
import { declare, serve, until } from './support.ts'

test('a run is one trace with its steps and children, also across a wait and another replica', async () => {
  const ship = declare('ship', (flow) => flow.step('send', () => {}))
  const order = declare('order', async (flow) => {
    await flow.step('charge', ({ attempt }) => JSON.parse(attempt === 1 ? '{' : '1') as number, { delayMs: 0 })
    await flow.receive('approval')
    await flow.nursery('ship', (nursery) => nursery.start('a', ship))
  })
  const { act, replicas, start } = await serve([order, ship])
  using sdk = startTracingSdk()
  const run = order.get('ada@example.org')
  await act(async () => {
    await run.start()
    return await until(run, 'waiting')
  })
  await replicas[0]!.leave()
  await start('b')
  await act(async () => {
    await run.signal('approval')
    return await run.result()
  })

  const all = await sdk.spans(7)
  const { traceId } = all.find(({ name }) => name === 'workflow order')!.spanContext()
  const spans = all.filter((span) => span.spanContext().traceId === traceId)
  expect(drawn(spans, ({ name, attributes }) => `${name} ${String(attributes['greenroom.outcome'])}`)).toEqual([
    'order#start succeeded',
    '  order#start succeeded',
    '    workflow order succeeded',
    '      step charge failed',
    '      step charge succeeded',
    '      workflow ship succeeded',
    '        step send succeeded',
  ])
  expect(JSON.stringify(spans.map(({ attributes }) => attributes))).not.toContain('ada@')
})

test('a run that fails outside a step has one failed span in its trace', async () => {
  const order = declare('order', async (flow) => JSON.parse(await flow.step('load', () => '{')) as unknown)
  const { act } = await serve([order])
  using sdk = startTracingSdk()
  await act(() => order.get('1').start())
  await act(() => until(order.get('1'), 'failed'))
  const all = await sdk.spans(5)
  const { spanId } = all.find(({ name }) => name === 'workflow order')!.spanContext()
  expect(all.filter(({ attributes }) => attributes['greenroom.outcome'] === 'failed')).toMatchObject([
    { name: 'failure order', parentSpanContext: { spanId }, attributes: { 'error.type': 'SyntaxError' } },
  ])
})
