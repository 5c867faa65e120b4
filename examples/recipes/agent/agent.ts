import { APICallError, generateText, isStepCount, type ModelMessage, tool, wrapLanguageModel } from 'ai'
import { currentSignal, type Flow, workflow } from 'greenroom'
import { z } from 'zod'
import { callService, model } from './model.ts'

const DAY = 86_400_000

/** A provider's result and error each have a copy of the whole conversation, which the step must not store. */
async function ask(params: Parameters<typeof model.doGenerate>[0]) {
  try {
    const result = await model.doGenerate({ ...params, abortSignal: currentSignal() })
    return { ...result, request: {}, response: { ...result.response, body: undefined } }
  } catch (error) {
    const failure = failedCall(error as Error)
    if (failure) Object.assign(failure, { requestBodyValues: undefined })
    throw error
  }
}

/** Gives up after a refusal, and waits for as long as a rate limit asks. */
function delayMs(error: Error) {
  const failure = failedCall(error)
  if (failure?.isRetryable === false) return false
  const { 'retry-after-ms': ms, 'retry-after': after = '' } = failure?.responseHeaders ?? {}
  return [Number(ms), Number(after) * 1_000, Date.parse(after) - Date.now()].find((wait) => wait > 0)
}

/** A gateway gives it as the cause of its own error. */
function failedCall(error: Error) {
  return [error, error.cause].find((one) => APICallError.isInstance(one))
}

function writeDraft(flow: Flow, prompt: string | ModelMessage[]) {
  const service = (name: string, description: string) =>
    tool({
      description,
      inputSchema: z.object({ order: z.string() }),
      execute: ({ order }) => flow.step(name, ({ id }) => callService(name, order, id)),
    })
  return generateText({
    model: wrapLanguageModel({
      model,
      middleware: { wrapGenerate: ({ params }) => flow.step('ask', () => ask(params), { attempts: 8, delayMs }) },
    }),
    tools: { track: service('track', 'Finds the parcel'), ticket: service('ticket', 'Opens a ticket') },
    prompt,
    stopWhen: isStepCount(10),
    maxRetries: 0, // The step retries.
  })
}

export const agent = workflow(
  import.meta,
  'agent',
  async (flow, question: string | ModelMessage[]) => {
    const { text } = await writeDraft(flow, question)
    if (text === '') throw Object.assign(new Error('the model has written no reply'), { expose: true })
    flow.show({ draft: text })
    const { name } = await flow.receive(['approve', 'reject'], { timeoutMs: DAY })
    if (name === 'reject') return 'discarded'
    await flow.shield(() => flow.step('send', ({ id }) => callService('send', text, id), { attempts: Infinity }))
    return 'sent'
  },
  { signals: { approve: z.void(), reject: z.void() }, allow: ({ user, key }) => key.startsWith(`${user}/`) },
)
