import { currentSignal, entity, type Self } from 'greenroom'

interface Seat {
  status: 'free' | 'held' | 'sold'
  customer: string
  isMailed: boolean
}

export function hold(self: Self<Seat>, customer: string): void {
  if (self.state.status !== 'free') throw new Error(`seat ${self.key} is taken`)
  self.state = { status: 'held', customer, isMailed: false }
  self.setTimer('release', 15 * 60_000, release)
}

export function buy(self: Self<Seat>, customer: string): void {
  if (self.state.status !== 'held' || self.state.customer !== customer) throw new Error('hold the seat first')
  self.state.status = 'sold'
  self.clearTimer('release')
  self.setTimer('mail', 0, mailTicket)
}

function release(self: Self<Seat>): void {
  self.delete()
}

async function mailTicket(self: Self<Seat>): Promise<void> {
  const response = await fetch('https://mail.example/tickets', {
    method: 'POST',
    headers: { 'idempotency-key': self.callId },
    body: JSON.stringify({ seat: self.key, customer: self.state.customer }),
    signal: currentSignal(),
  })
  if (!response.ok) throw new Error(`the mail service has answered ${response.status}`)
  self.state.isMailed = true
}

const initial = (): Seat => ({ status: 'free', customer: '', isMailed: false })
export const seats = entity(import.meta, 'seat', { hold, buy, release, mailTicket }, { initial })
