import { workflow } from 'greenroom'
import { askModel, callTool, type Message, type ToolCall } from './model.ts'

const DAY = 86_400_000
const MAX_TURNS = 10

export const tool = workflow(
  import.meta,
  'tool',
  (flow, _tenant: string, call: ToolCall) => flow.step('call', ({ id }) => callTool(call, id)),
  { limits: { by: (tenant) => tenant, atOnce: 3 } },
)

export const agent = workflow(
  import.meta,
  'agent',
  async (flow, question: string) => {
    const tenant = flow.key.split('/')[0]!
    const messages: Message[] = [{ role: 'user', text: question }]
    for (let turn = 0; turn < MAX_TURNS; turn++) {
      const { text, calls } = await flow.step('think', ({ emit }) => askModel(messages, emit))
      if (calls.length === 0) return text
      messages.push({ role: 'assistant', text })

      for (const call of calls.filter(({ isRisky }) => isRisky)) {
        const isApproved = await flow.receive(`${call.name} (${call.id})`, { timeoutMs: DAY })
        if (isApproved !== true) return 'I have changed nothing.'
      }
      const results = await flow.nursery<string>('tools', async (nursery) => {
        for (const call of calls) await nursery.start(call.id, tool, tenant, call)
      })
      for (const result of Object.values(results)) messages.push({ role: 'tool', text: result })
    }
    throw new Error(`no answer after ${MAX_TURNS} turns`)
  },
  { allow: ({ user, key }) => key.startsWith(`${user}/`) },
)
