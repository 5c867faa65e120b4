// A run's placement is its tenant and its priority, which `limits.by` and `limits.priority` compute from its arguments.
import { hash } from 'node:crypto'
import { InvalidArgument } from '../../../node/errors/errors.ts'
import { showGiven } from '../../../node/input/read-options.ts'
import type { Kind } from '../../kind/kind.ts'
import { QUEUE_PREFIX } from '../../kind/run-names.ts'
import type { Run } from './run.ts'

export interface Placement {
  readonly tenant: string
  readonly priority: number
}

/** The placement of every run of a workflow without `by` and `priority`. */
export const SHARED_PLACEMENT: Placement = { tenant: tenantKey(''), priority: 0 }

/** The key by which the queue knows a tenant. It is a hash, so that no tenant's name stays in the store after an erase. */
export function tenantKey(tenant: string): string {
  return QUEUE_PREFIX + hash('sha256', tenant, 'base64url').slice(0, 22)
}

export function isTenantKey(key: string): boolean {
  return key.startsWith(QUEUE_PREFIX) && key.length === SHARED_PLACEMENT.tenant.length
}

/** @throws InvalidArgument, or what `by` or `priority` throws */
export function placementOf({ name, workflow }: Kind, args: readonly unknown[]): Placement {
  const { limits } = workflow!
  const tenant: unknown = limits?.by === undefined ? '' : limits.by(...args)
  if (typeof tenant !== 'string' && typeof tenant !== 'number')
    throw new InvalidArgument(`limits.by of '${name}' must return a string or a number, got ${showGiven(tenant)}`)
  const priority = limits?.priority?.(...args) ?? 0
  if (!Number.isFinite(priority))
    throw new InvalidArgument(`limits.priority of '${name}' must return a finite number, got ${showGiven(priority)}`)
  return { tenant: tenant === '' ? SHARED_PLACEMENT.tenant : tenantKey(String(tenant)), priority }
}

/** Stores a placement in the run, with a mark of the code that has computed it. */
export function place(run: Run, { workflow }: Kind, { tenant, priority }: Placement): void {
  const { placementCode } = workflow!
  run.tenant = tenant
  if (priority !== (run.priority ?? 0)) run.priority = priority
  if (placementCode !== run.placedBy) run.placedBy = placementCode
}

/** Whether a run's placement was computed by the same `by` and `priority` as this replica has. */
export function isPlaced({ tenant, placedBy }: Run, { workflow }: Kind): boolean {
  return placedBy === workflow!.placementCode && (placedBy !== undefined || tenant === SHARED_PLACEMENT.tenant)
}
