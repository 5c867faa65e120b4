import type { ActorView } from '../kit/model/mesh-model.ts'
import { FEATURE_VIEWS } from './features.ts'

/** Event loop delay (p99) in milliseconds at which an actor is shown as `late`. */
const LATE_LOOP_MS = 100

interface Health {
  readonly text: string
  readonly tone: 'good' | 'warn' | 'bad' | 'dim'
}

/** An actor's health label. The most severe condition wins. */
export function healthOf({ member, silent, isRefused, vitals }: ActorView): Health {
  if (member.status === 'suspect') return { text: 'SUSPECT', tone: 'bad' }
  if (silent !== undefined) return isRefused ? { text: 'private', tone: 'dim' } : { text: 'SILENT', tone: 'bad' }
  if (member.status === 'leaving') return { text: 'leaving', tone: 'warn' }
  if (vitals === undefined) return { text: 'unasked', tone: 'dim' }
  if (vitals.draining) return { text: 'drains', tone: 'warn' }
  if ((vitals.eventLoop.delayMs?.p99 ?? 0) >= LATE_LOOP_MS) return { text: 'late', tone: 'warn' }
  for (const { health } of FEATURE_VIEWS) if (health?.applies(vitals)) return { text: health.label, tone: 'warn' }
  if (!vitals.discovery.joined) return { text: 'joining', tone: 'warn' }
  // Only roots send probes.
  if (member.parent === null && (vitals.discovery.stretch > 1 || vitals.discovery.heard < 1))
    return { text: 'unsure', tone: 'warn' }
  return { text: 'up', tone: 'good' }
}
