import { generateText, isStepCount, tool, wrapLanguageModel } from 'ai'
import { currentSignal, type Flow, workflow } from 'greenroom'
import { z } from 'zod'
import { callService, model } from './model.ts'

const DAY = 86_400_000

function writeDraft(flow: Flow, prompt: string) {
  const service = (name: string, description: string) =>
    tool({
      description,
      inputSchema: z.object({ order: z.string() }),
      execute: ({ order }) => flow.step(name, ({ id }) => callService(name, order, id)),
    })
  return generateText({
    model: wrapLanguageModel({
      model,
      middleware: {
        wrapGenerate: ({ params }) =>
          flow.step('ask', () => model.doGenerate({ ...params, abortSignal: currentSignal() })),
      },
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
  async (flow, question: string) => {
    const { text } = await writeDraft(flow, question)
    flow.show({ draft: text })
    const { name } = await flow.receive(['approve', 'reject'], { timeoutMs: DAY })
    if (name === 'reject') return 'discarded'
    await flow.shield(() => flow.step('send', ({ id }) => callService('send', text, id)))
    return 'sent'
  },
  { signals: { approve: z.void(), reject: z.void() }, allow: ({ user, key }) => key.startsWith(`${user}/`) },
)
