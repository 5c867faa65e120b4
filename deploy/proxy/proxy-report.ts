// What `proxy --follow` tells the hosts. It is an observer, which no command can call, so commands ask the hosts.
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as shape from '../../node/input/shapes.ts'
import { PROXY_FORGOTTEN_MS, scaled } from '../waits.ts'

/** Proxies whose reports a host keeps. It drops the oldest report. @limit Internal */
const MAX_PROXIES = 16
/** Domains in a proxy's report. It serves further ones, but their state is unknown. @limit Internal */
export const MAX_REPORTED_DOMAINS = 4_096
/** Characters of a reason in that report. @limit Internal */
export const MAX_FAULT_TEXT = 600

export type FaultCode =
  | 'CADDY_STOPPED'
  | 'PORT_TAKEN'
  | 'ADMIN_OFF'
  | 'SITE_REFUSED'
  | 'DIRECTIVES_REFUSED'
  | 'DIRECTIVES_UNUSED'
  | 'CADDY_REFUSED'
  | 'NO_UPSTREAM'
  | 'PROXY_FAILED'

/** Why a domain is not served, or not as it should be. */
export interface Fault<Code extends string = FaultCode> {
  readonly code: Code
  readonly why: string
}

export interface DomainReport {
  readonly domain: string
  readonly deployment: string
  /** Whether Caddy has the site, perhaps in an earlier form. Null if that is unknown. */
  readonly served: boolean | null
  /** A later release may have more codes. */
  readonly fault?: Fault<string> | undefined
}

export interface ProxyReport {
  /** It stays the same when the proxy restarts. */
  readonly id: string
  /** That of its machine. */
  readonly name: string
  readonly domains: readonly DomainReport[]
  /** The time since the proxy asked the hosts for these domains. A host adds its share, so no clocks are compared. */
  readonly ageMs: number
}

const FAULT = shape.object({ code: shape.text(1, 64), why: shape.text(0, MAX_FAULT_TEXT) })
const DOMAIN = shape.object({
  domain: shape.text(1, 253),
  deployment: shape.text(1, 512),
  served: shape.nullable(shape.boolean),
  fault: shape.optional(FAULT),
})
const REPORT = shape.object({
  id: shape.text(1, 64),
  name: shape.text(0, 512),
  domains: shape.list(DOMAIN, MAX_REPORTED_DOMAINS),
  ageMs: shape.count,
})

export const REPORTS: shape.Shape<ProxyReport[]> = shape.list(REPORT)

/** The last report of each proxy, in a host's memory. */
export class ProxyReports {
  /** The oldest first. `at` is by `performance.now()`. */
  #received: { readonly report: ProxyReport; readonly at: number }[] = []

  /** @throws InvalidArgument */
  add(sent: unknown): void {
    const report = shape.read(REPORT, sent, (why) => new InvalidArgument(`the proxy's report is malformed: ${why}`))
    const others = this.#received.filter((one) => one.report.id !== report.id)
    this.#received = [...others, { report, at: performance.now() - report.ageMs }].slice(-MAX_PROXIES)
  }

  list(): ProxyReport[] {
    const aged = this.#received.map(({ report, at }) => ({ ...report, ageMs: Math.round(performance.now() - at) }))
    return aged.filter(({ ageMs }) => ageMs < scaled(PROXY_FORGOTTEN_MS))
  }
}
