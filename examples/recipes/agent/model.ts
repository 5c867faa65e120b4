// Stands for a language model and your services. `sleep` ends at a cancel, as a request does that has `currentSignal()`.
import { MockLanguageModelV4 } from 'ai/test'
import { sleep } from 'greenroom'

const call = (toolName: string) =>
  ({ type: 'tool-call', toolCallId: toolName, toolName, input: '{"order":"17"}' }) as const

export const model = new MockLanguageModelV4({
  async doGenerate({ prompt }) {
    await sleep(1_000)
    const hasResults = prompt.at(-1)?.role === 'tool'
    return {
      content: hasResults
        ? [{ type: 'text', text: 'Your parcel is late. We have opened a ticket.' }]
        : [call('track'), call('ticket')],
      finishReason: { unified: hasResults ? 'stop' : 'tool-calls', raw: undefined },
      usage: {
        inputTokens: { total: 9, noCache: 9, cacheRead: 0, cacheWrite: 0 },
        outputTokens: { total: 9, text: 9, reasoning: 0 },
      },
      warnings: [],
    }
  },
})

export async function callService(name: string, input: string, idempotencyKey: string): Promise<string> {
  console.log(name, input, idempotencyKey)
  await sleep(name === 'track' ? 5_000 : 500)
  return `${name}: ok`
}
