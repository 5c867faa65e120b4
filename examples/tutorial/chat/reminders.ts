import { workflow } from 'greenroom'
import { z } from 'zod'
import { NAME, postAs, rooms } from './rooms.ts'

export const reminders = workflow(
  import.meta,
  'reminder',
  async (flow, room: string, seconds: number, note: string) => {
    await flow.sleep('wait', seconds * 1_000)
    await flow.step('post', () => rooms.get(room).run(postAs, `${flow.user}'s reminder`, note))
  },
  {
    args: [z.string().regex(NAME), z.int().min(0).max(86_400), z.string().trim().min(1).max(500)],
    allow: ({ user, key }) => key.startsWith(`${user}/`),
  },
)
