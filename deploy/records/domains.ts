import { isIPv4 } from 'node:net'
import { domainToASCII } from 'node:url'

/** Domains of one deployment. More are refused. @limit Deployments */
export const MAX_DOMAINS = 256

const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/

/** Whether a value is a host name in lower-case ASCII, or an IPv4 address. A proxy reads nothing else into such a word. */
export function isDomain(value: unknown): value is string {
  if (typeof value !== 'string' || value.length > 253) return false
  const labels = value.split('.')
  // Caddy takes some single words, such as `import`, for its own.
  const isQualified = labels.length > 1 || value === 'localhost'
  return isQualified && labels.every((label) => LABEL.test(label)) && (isIPv4(value) || !/^\d+$/.test(labels.at(-1)!))
}

/** The domain that a person means. Accepts capitals, other alphabets and a final dot. */
export function toDomain(name: string): string | undefined {
  // domainToASCII would cut off a path.
  const domain = /[/\\?#]/.test(name) ? '' : domainToASCII(name).replace(/\.$/, '')
  return isDomain(domain) ? domain : undefined
}
