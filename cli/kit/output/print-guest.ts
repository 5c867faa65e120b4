import type { Welcome } from '../../../rpc/guest/guest-protocol.ts'
import type { Output } from './output.ts'
import { visible } from './text.ts'

export async function printGuest(mesh: string, guest: Welcome, output: Output): Promise<void> {
  if (output.json) return await output.document({ mesh, guest })
  const until = new Date(guest.expires).toISOString()
  await output.line(
    `this machine is a guest of mesh '${mesh}' until ${until}, and can: ${visible(guest.can.join(', '))}`,
  )
}
