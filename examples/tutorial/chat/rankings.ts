import { entity, type Self } from 'greenroom'
import { rooms } from './rooms.ts'

type Entry = { room: string; total: number }

async function rank(self: Self<{ top: Entry[] }>): Promise<void> {
  const all: Entry[] = []
  for await (const { key, state } of rooms.list()) all.push({ room: key, total: state.total })
  self.state.top = all.sort((a, b) => b.total - a.total).slice(0, 10)
}

export const rankings = entity(
  import.meta,
  'ranking',
  { rank },
  {
    initial: () => ({ top: [] }),
    allow: () => true,
    schedules: { rank: { cron: '*/10 * * * * *', key: 'busiest', overlap: 'skip' } },
  },
)
