// Stands for a language model and its tools. `sleep` ends at a cancel, as a request does that has `currentSignal()`.
import { sleep } from 'greenroom'

export interface Message {
  role: 'user' | 'assistant' | 'tool'
  text: string
}

export interface ToolCall {
  id: string
  name: string
  isRisky: boolean
}

const LOOK_UPS = ['orders', 'parcels', 'payments', 'tickets', 'mails'].map((name) => ({
  id: name,
  name,
  isRisky: false,
}))
const TURNS: { text: string; calls: ToolCall[] }[] = [
  { text: 'Let me look that up in five places.', calls: LOOK_UPS },
  { text: 'The parcel is lost. May I refund the order?', calls: [{ id: 'call-6', name: 'refund', isRisky: true }] },
  { text: 'I have refunded the order.', calls: [] },
]

export async function askModel(messages: Message[], onToken: (token: string) => void): Promise<(typeof TURNS)[number]> {
  const turn = TURNS[messages.filter(({ role }) => role === 'assistant').length]!
  for (const token of turn.text.split(/(?= )/)) {
    await sleep(300)
    onToken(token)
  }
  return turn
}

export async function callTool({ name }: ToolCall, idempotencyKey: string): Promise<string> {
  console.log(`calling ${name} with the key ${idempotencyKey}`)
  await sleep(1_000)
  return `${name}: ok`
}
