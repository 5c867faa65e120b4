import { currentSignal, entity, type Self } from 'greenroom'

const TIME_ZONE = 'Europe/Berlin'

/** Runs each night, and starts the report of every day that has ended and has none yet. */
function plan(self: Self<{ nextDay: string | undefined }>): void {
  const today = dayOf(self.now)
  self.state.nextDay ??= addDays(dayOf(self.scheduledAt ?? self.now), -1)
  while (self.state.nextDay < today) {
    self.send(reports.get(self.state.nextDay), start)
    self.state.nextDay = addDays(self.state.nextDay, 1)
  }
}

export const planner = entity(
  import.meta,
  'planner',
  { plan },
  {
    initial: () => ({ nextDay: undefined }),
    schedules: { plan: { cron: '0 3 * * *', timeZone: TIME_ZONE, overlap: 'skip' } },
  },
)

type Report = Self<{ status: 'new' | 'started' | 'done'; runs: number }>

export function start(self: Report): void {
  self.state.status = 'started'
  self.setTimer('build', 0, build)
}

/** The work of one day, which is the key. Put your own here. */
async function build(self: Report): Promise<void> {
  const response = await fetch(new URL('/reports', process.env['REPORTS_URL']), {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': self.callId },
    body: JSON.stringify({ day: self.key }),
    signal: currentSignal(),
  })
  const text = await response.text()
  if (!response.ok) throw new Error(`/reports has answered ${response.status}: ${text}`)
  self.state = { status: 'done', runs: self.state.runs + 1 }
}

export const reports = entity(
  import.meta,
  'report',
  { start, build },
  {
    initial: (): Report['state'] => ({ status: 'new', runs: 0 }),
    retries: { build: { attempts: 10, timeoutMs: 30 * 60_000 } },
  },
)

/** The date in the job's time zone. Swedish writes it as 2030-01-31. */
function dayOf(time: number | Date): string {
  return new Date(time).toLocaleDateString('sv-SE', { timeZone: TIME_ZONE })
}

/** Counts in UTC, where every day has 24 hours. */
function addDays(day: string, days: number): string {
  return new Date(Date.parse(day) + days * 86_400_000).toISOString().slice(0, 10)
}
