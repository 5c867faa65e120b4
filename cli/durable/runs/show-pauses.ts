import type { Output } from '../../kit/output/output.ts'
import { visible } from '../../kit/output/text.ts'
import type { QueueFigures } from '../../../telemetry/entity-stats.ts'
import type { QueueReport } from '../../../durable/admin/builtins.ts'
import { showKey } from '../show-stored.ts'

const NAMED_TENANTS = 5

/** Says what is paused, as in `tenants a, b and 3 more`. It is escaped, and empty without a pause. */
export function showPauses({ isAll, tenantCount, tenants }: NonNullable<QueueFigures['pauses']>): string {
  if (isAll) return 'all runs'
  if (tenantCount === 0) return ''
  const names = tenants.slice(0, NAMED_TENANTS).map((tenant) => showKey(tenant))
  const more = tenantCount > names.length ? ` and ${tenantCount - names.length} more` : ''
  return `${tenantCount === 1 ? 'tenant' : 'tenants'} ${names.join(', ')}${more}`
}

/** Prints a workflow's pauses apart from the table, because a narrow terminal would cut a column off. */
export function printPauses(workflow: string, queue: QueueReport | undefined, output: Output): void {
  if (queue === undefined || output.json) return
  const { isPaused: isAll, pausedTenants: tenants } = queue
  const paused = showPauses({ isAll, tenants, tenantCount: tenants.length })
  if (paused !== '') output.note(`${visible(workflow)} is paused for ${paused}`)
}
