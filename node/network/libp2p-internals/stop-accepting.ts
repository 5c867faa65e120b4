import { Server } from 'node:net'
import type { Listener } from '@libp2p/interface'
import { warnMissing } from './warn-missing.ts'

/** Frees a listener's address, and keeps its connections. Its `close()` would end them. */
export function stopAccepting(listener: Listener): void {
  const { server } = listener as { readonly server?: unknown }
  if (!(server instanceof Server)) return warnMissing('listener.server', 'a draining root keeps its port')
  server.close()
  listener.getAddrs = () => []
}
