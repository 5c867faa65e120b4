// Turns an actor's entities into what a page shows. Control characters are escaped here.
import type { ActorView } from '../kit/model/mesh-model.ts'
import { kindOfGroup } from '../kit/output/entity-groups.ts'
import { visible } from '../kit/output/text.ts'
import type { PatternStats } from '../../observe.ts'
import type { QueueFigures } from '../../telemetry/entity-stats.ts'
import { entityRows } from './entity-rows.ts'
import type { EntityReading, EntityRow } from './messages.ts'
import { showKey } from './show-stored.ts'

export function entityReading(actor: ActorView): EntityReading {
  const entities = entityRows(actor).map(escaped)
  const services = (actor.vitals?.patterns ?? []).filter(isEntityService)
  const calledKinds = services.map(({ name }) => visible(kindOfGroup(name)!))
  return {
    entities: entities.length > 0 ? entities : undefined,
    calledKinds: calledKinds.length > 0 ? calledKinds : undefined,
  }
}

/** Whether an actor's figures for a service only stand for its calls to entities. */
export function isEntityService({ kind, name }: PatternStats): boolean {
  return kind === 'service' && kindOfGroup(name) !== undefined
}

function escaped(row: EntityRow): EntityRow {
  return {
    ...row,
    kind: visible(row.kind),
    store: visible(row.store),
    fields: row.fields?.map(({ name, type }) => ({ name: visible(name), type })),
    storeProblem: row.storeProblem && visible(row.storeProblem),
    storeWarnings: row.storeWarnings?.map(visible),
    heldKeys: row.heldKeys.map((one) => ({ ...one, key: visible(one.key), function: visible(one.function) })),
    hotKeys: row.hotKeys.map((one) => ({ ...one, key: visible(one.key) })),
    // The page lists stuck runs with a query.
    runs: row.runs && { ...row.runs, problems: [], queue: row.runs.queue && escapedQueue(row.runs.queue) },
    schedules: row.schedules.map(({ name, cron, timeZone, key, overlap, ...figures }) => ({
      name: visible(name),
      cron: visible(cron),
      timeZone: visible(timeZone),
      key: visible(key),
      overlap: visible(overlap),
      ...figures,
    })),
    failures: row.failures.map(({ key, name, function: called, attempts, isParked, error }) => ({
      key: visible(key),
      name: name && visible(name),
      function: called && visible(called),
      attempts,
      isParked,
      error: error.split('\n').map(visible).join('\n'),
    })),
  }
}

function escapedQueue({ pauses, ...backlog }: QueueFigures): QueueFigures {
  return { ...backlog, pauses: pauses && { ...pauses, tenants: pauses.tenants.map((tenant) => showKey(tenant)) } }
}
