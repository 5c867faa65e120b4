import { isIP } from 'node:net'

/** Whether a value is a DNS name or an IP address, but no wildcard. An IPv6 zone is refused: it may hold any character. */
export function isHostAddress(value: unknown): value is string {
  if (typeof value !== 'string') return false
  if (isIP(value) === 0) return /^[a-z0-9][a-z0-9.-]{0,252}$/i.test(value) && /[a-z]/i.test(value)
  return !value.includes('%') && !/^[0.:]+$/.test(value)
}
