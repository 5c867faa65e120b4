import { computed, signal } from '@preact/signals'
import type { VNode } from 'preact'
import { useEffect } from 'preact/hooks'
import { STARTED_STATUSES } from '../../../durable/kind/run-state.ts'
import type { FeaturePage } from '../../kit/page/feature-page.ts'
import { clock, count, duration } from '../../kit/page/format.ts'
import { Badge, Empty, Filter, Segments } from '../../kit/page/parts/basics.tsx'
import { type Column, Table } from '../../kit/page/parts/table.tsx'
import { type Answer, useQuery } from '../../kit/page/request.ts'
import { choose, href, hrefWith, route } from '../../kit/page/route.ts'
import { textMatcher } from '../../kit/page/search.ts'
import { actors, isLive } from '../../kit/page/state.ts'
import { type EntityReading, RUN_PAGE, type RunSummary, type TroubleCounts, type UnservedRow } from '../messages.ts'
import { Key } from './key.tsx'
import { Queues } from './queues.tsx'
import { RunTree, Status, useTicks } from './run-tree.tsx'

const ROWS_A_PAGE = 20

/** The workflows that are served, by name, with the number of their stuck runs. */
const workflows = computed((): Map<string, number> => {
  const found = new Map<string, number>()
  for (const actor of actors.value.values()) {
    const reading: EntityReading | undefined = actor.reading
    for (const { kind, runs } of reading?.entities ?? []) if (runs) found.set(kind, (found.get(kind) ?? 0) + runs.stuck)
  }
  return new Map([...found].sort(([a], [b]) => (a < b ? -1 : 1)))
})

const unservedAnswer = signal<Answer<UnservedRow[]>>({})
/** The workflows that have open runs, and no actor that serves them. */
const unserved = computed(() => (unservedAnswer.value.value ?? []).filter((one) => !workflows.value.has(one.workflow)))

const COUNT_MS = 5_000
const MAX_LINKS = 8

export const runPage: FeaturePage = {
  view: {
    path: 'runs',
    label: 'Runs',
    Page: Runs,
    isUsed: () => workflows.value.size + unserved.value.length > 0,
    useSearch,
  },
  useData() {
    const answer = useQuery<UnservedRow[]>('/runs/unserved', isLive.value ? {} : undefined, servedNames().join(), false)
    useEffect(() => {
      unservedAnswer.value = answer
    }, [answer])
  },
  MapNotes: () => (
    <>
      <Unserved />
      {workflows.value.size > 0 && <RunTroubles workflows={servedNames()} />}
    </>
  ),
}

function servedNames(): string[] {
  return [...workflows.value.keys()]
}

/** Finds workflows by name, and runs by the start of their keys. */
function useSearch(prefix: string): { label: string; to: string }[] {
  const query = prefix === '' || workflows.value.size === 0 ? undefined : { workflows: servedNames(), prefix }
  // A search that fails finds no runs. The view has the same filter, and shows its error.
  const { value = [] } = useQuery<Pick<RunSummary, 'workflow' | 'key'>[]>('/runs/search', query, '', false)
  const matches = textMatcher(prefix)
  const names = [...servedNames(), ...unserved.value.map(({ workflow }) => workflow)].filter(matches)
  // The answer may be for an earlier text.
  const runs = value.filter(({ key }) => query !== undefined && key.includes(prefix))
  return [
    ...names.map((workflow) => ({ label: workflow, to: href('runs', { workflow }) })),
    ...runs
      .toSorted((a, b) => a.key.length - b.key.length)
      .map(({ workflow, key }) => ({
        label: `${workflow} ${key}`,
        to: href('runs', { workflow, run: `${workflow}/${key}` }),
      })),
  ].slice(0, MAX_LINKS)
}

function Unserved(): VNode {
  return (
    <>
      {unserved.value.map(({ workflow, runs }) => (
        <p class="note" role="alert">
          <b>No actor serves the workflow {workflow}.</b> Its runs are stored: {runs}. Open ones go on once an actor has
          it in its modules, and <code>greenroom runs {workflow}</code> lists them.
        </p>
      ))}
    </>
  )
}

function Runs(): VNode {
  const { run } = route.value.choices
  const [, ofRun, key = ''] = /^([^/]+)\/(.*)$/s.exec(run ?? '') ?? []
  const workflow = route.value.choices['workflow'] ?? servedNames()[0]
  const { error } = unservedAnswer.value
  return (
    <>
      <div class="toolbar">
        <h1>Runs</h1>
        <Filter label="Keys that begin with" />
      </div>
      <Unserved />
      {error !== undefined && <p class="note">There may be runs that no actor serves: {error}</p>}
      {ofRun !== undefined && <RunTree key={run} run={{ workflow: ofRun, key }} />}
      <Queues />
      {workflow === undefined || workflows.value.size === 0 ? (
        <Empty icon="clock" title="No actor serves a workflow">
          <p>
            Runs appear when an actor serves a module that was declared with <code>workflow</code>. Until then,{' '}
            <code>greenroom runs</code> reads the stored ones.
          </p>
        </Empty>
      ) : (
        <RunList workflow={workflow} />
      )}
    </>
  )
}

const COLUMNS: readonly Column<RunSummary>[] = [
  {
    title: 'Key',
    cell: ({ workflow, key }) => (
      <a href={hrefWith({ run: `${workflow}/${key}` })}>
        <Key text={key} />
      </a>
    ),
  },
  { title: 'Status', cell: ({ status }) => <Status status={status} /> },
  { title: 'Started', cell: ({ startedAt }) => clock(startedAt) },
  { title: 'Time', cell: ({ startedAt, endedAt }) => duration((endedAt ?? Date.now()) - startedAt) },
  {
    title: 'Note',
    cell: ({ note }) => (
      <bdi class="clip muted" title={note}>
        {note}
      </bdi>
    ),
  },
]

function RunList({ workflow }: { workflow: string }): VNode {
  const { status, q: prefix } = route.value.choices
  const query = { workflow, status: status || undefined, prefix: prefix || undefined }
  const { value, error } = useQuery<RunSummary[]>('/runs/list', query, useTicks())
  const stuck = [...workflows.value].filter(([, number]) => number > 0)
  return (
    <section class="card entity runs" aria-label="Runs">
      <header>
        <select
          aria-label="Workflow"
          value={workflow}
          onChange={(event) => choose({ workflow: event.currentTarget.value })}
        >
          {Array.from(new Set([...servedNames(), workflow]), (name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <Segments name="status" options={[['', 'all'], ...STARTED_STATUSES.map((one) => [one, one] as const)]} />
        {stuck.map(([name, number]) => (
          <a href={hrefWith({ workflow: name, status: 'stuck' })}>
            <Badge tone="bad">
              {name}: {count(number)} stuck
            </Badge>
          </a>
        ))}
      </header>
      {error !== undefined && <p class="aside bad toned">No list: {error}</p>}
      {value !== undefined && (
        <Table
          columns={COLUMNS}
          rows={value}
          size={ROWS_A_PAGE}
          minor={['Started', 'Note']}
          keyOf={({ key }) => key}
          empty="No run matches."
        />
      )}
      {value?.length === RUN_PAGE && <p class="aside">These are the newest {RUN_PAGE}.</p>}
    </section>
  )
}

/** Counts the failed and stuck runs in the store, with a link to each list of them. */
function RunTroubles({ workflows }: { workflows: readonly string[] }): VNode {
  const { value = [], error } = useQuery<TroubleCounts[]>('/runs/troubles', { workflows }, useTicks(COUNT_MS))
  const counted = value.filter((one) => 'failed' in one)
  const uncounted = value.filter((one) => 'error' in one)
  const total = (status: 'failed' | 'stuck'): string => count(counted.reduce((sum, one) => sum + one[status], 0))
  const lists = (['stuck', 'failed'] as const)
    .flatMap((status) => counted.map((one) => ({ workflow: one.workflow, status, runs: one[status] })))
    .filter(({ runs }) => runs > 0)
  return (
    <section class="card run-troubles" aria-label="Failed and stuck runs">
      <h3>Runs</h3>
      {counted.length > 0 && (
        <strong>
          {total('failed')} failed, {total('stuck')} stuck
        </strong>
      )}
      {lists.slice(0, MAX_LINKS).map(({ workflow, status, runs }) => (
        <a class="clip" href={href('runs', { workflow, status })}>
          <Badge tone="bad">
            {workflow}: {count(runs)} {status}
          </Badge>
        </a>
      ))}
      {lists.length > MAX_LINKS && <small>and {count(lists.length - MAX_LINKS)} more</small>}
      {error !== undefined && <small>Not counted: {error}</small>}
      {uncounted.length > 0 && (
        <small>
          {count(uncounted.length)} of {count(value.length)} workflows not counted ({uncounted[0]!.workflow}:{' '}
          {uncounted[0]!.error})
        </small>
      )}
    </section>
  )
}
