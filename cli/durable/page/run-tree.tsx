import type { RenderableProps, VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { hasEnded, type RunStatus } from '../../../durable/kind/run-state.ts'
import { nameOfRow, runsOfRows, type RunValue, type TreeRow } from '../../../durable/workflow/format/tree-rows.ts'
import { clock, duration } from '../../kit/page/format.ts'
import { postAct } from '../../kit/page/parts/acts.tsx'
import { Badge } from '../../kit/page/parts/basics.tsx'
import { Dialog } from '../../kit/page/parts/dialog.tsx'
import { useQuery } from '../../kit/page/request.ts'
import { hrefWith } from '../../kit/page/route.ts'
import { hello, isLive } from '../../kit/page/state.ts'
import type { RetryOutlook, SteerRequest, ValueQuery } from '../messages.ts'
import { Key } from './key.tsx'

const TICK_MS = 1_000

type Target = Omit<SteerRequest, 'act'>

const ACTS: Readonly<Record<SteerRequest['act'], { readonly label: string; readonly effect: string }>> = {
  retry: { label: 'Retry', effect: 'is tried again now, from where it has failed or is stuck.' },
  cancel: { label: 'Cancel', effect: 'is cancelled with its children, which then clean up.' },
  kill: { label: 'Kill', effect: 'ends at once with its children. No clean-up runs.' },
}

/** Changes after each interval. Runs make no events, so their queries are repeated by time. */
export function useTicks(intervalMs: number = TICK_MS): string {
  const [ticks, setTicks] = useState(0)
  useEffect(() => {
    const timer = setInterval(() => setTicks((before) => before + 1), intervalMs)
    return () => clearInterval(timer)
  }, [intervalMs])
  return String(ticks)
}

export function Status({ status }: { status: RunStatus }): VNode {
  if (status === 'done') return <span class="muted">done</span>
  const isBad = status === 'failed' || status === 'stuck'
  return <Badge tone={isBad ? 'bad' : status === 'running' ? 'good' : 'warn'}>{status}</Badge>
}

/** One run with its operations and descendants. Each row has a bar for its part of the run's time. */
export function RunTree({ run }: { run: Target }): VNode {
  const { value: rows, error } = useQuery<TreeRow[]>('/runs/tree', run, useTicks())
  const card = useRef<HTMLElement>(null)
  useEffect(() => card.current!.scrollIntoView({ block: 'nearest' }), [])
  const top = rows?.[0]
  const mayAct = top !== undefined && hello.value?.mayAct === true
  // Only a dry run can tell whether a failed run may go on.
  const hasFailed = mayAct && top.status === 'failed'
  const asked = useQuery<RetryOutlook>('/runs/outlook', hasFailed ? run : undefined, String(top?.ms), false)
  const outlook = hasFailed ? asked : {}
  const whyNoRetry = outlook.error ?? outlook.value?.refusal
  return (
    <section ref={card} class="card entity run-tree" aria-label="Run">
      <header>
        <h2 class="clip">{run.workflow}</h2>
        <Key text={run.key} />
        {top?.traceId !== undefined && <small>trace {top.traceId}</small>}
        <span class="repairs">
          {mayAct && <Acts run={run} rows={rows!} outlook={outlook.value} />}
          <a href={hrefWith({ run: undefined })}>Close</a>
        </span>
      </header>
      {error !== undefined && <p class="aside bad toned">No tree: {error}</p>}
      {whyNoRetry && <p class="aside">No retry: {whyNoRetry}.</p>}
      {top?.status === 'new' && <p class="aside">This run was never started, or has been deleted.</p>}
      <ul aria-label="Steps and children">
        {top !== undefined && top.status !== 'new' && <Rows rows={rows!} top={top} />}
      </ul>
    </section>
  )
}

interface RowsProps {
  readonly rows: readonly TreeRow[]
  /** The run whose time the bars divide. */
  readonly top: TreeRow
  /** The folded row whose tree these rows are. It is drawn already. */
  readonly parent?: TreeRow
}

/** A row keeps its key while others come and go, so that what is open stays open. */
function Rows({ rows, top, parent }: RowsProps): VNode {
  const runs = runsOfRows(rows)
  const drawn = rows.map((row, at) => {
    const run = { workflow: runs[at]!.workflow!, key: runs[at]!.key! }
    const key = JSON.stringify([run, row.id ?? at])
    return <Row key={key} row={{ ...row, depth: row.depth + (parent?.depth ?? 0) }} run={run} top={top} />
  })
  return <>{parent === undefined ? drawn : drawn.slice(1)}</>
}

interface RowProps {
  readonly row: TreeRow
  /** The run to which the row belongs. */
  readonly run: Target
  readonly top: TreeRow
}

function Row({ row, run, top }: RowProps): VNode {
  const [showsValues, setShowsValues] = useState(false)
  const [isUnfolded, setUnfolded] = useState(false)
  const { depth, id, status, isFolded, shown, error } = row
  return (
    <>
      <li style={{ '--depth': depth }}>
        <Heading row={row} top={top}>
          {isFolded && <Toggle label="steps" isOpen={isUnfolded} onChange={setUnfolded} />}
          {id !== undefined && <Toggle label="values" isOpen={showsValues} onChange={setShowsValues} />}
        </Heading>
        {shown !== undefined && <p class="muted">shows {shown}</p>}
        {error !== undefined && <p class={status === 'cancelled' ? 'muted' : 'bad toned'}>{error}</p>}
        {id !== undefined && showsValues && <RunValues query={{ ...run, id }} revision={`${status} ${row.at}`} />}
      </li>
      {isFolded && isUnfolded && <Unfolded row={row} run={run} top={top} />}
    </>
  )
}

function Unfolded({ row, run, top }: RowProps): VNode {
  const { value: rows, error } = useQuery<TreeRow[]>('/runs/tree', run)
  if (rows !== undefined) return <Rows rows={rows} top={top} parent={row} />
  return (
    <li style={{ '--depth': row.depth + 1 }}>
      {error === undefined ? <p class="muted">Reading…</p> : <p class="bad toned">No steps: {error}</p>}
    </li>
  )
}

function Toggle({
  label,
  isOpen,
  onChange,
}: {
  label: string
  isOpen: boolean
  onChange: (isOpen: boolean) => void
}): VNode {
  return (
    <button class="toggle" aria-expanded={isOpen} onClick={() => onChange(!isOpen)}>
      {label}
    </button>
  )
}

function Heading({ row, top, children }: RenderableProps<Omit<RowProps, 'run'>>): VNode {
  const { depth, type, status, at, ms = 0, until, attempt, workflow, key, isCancelling } = row
  const percent = (part: number): string => `${Math.min(100, Math.max(0, (100 * part) / Math.max(1, top.ms ?? 1)))}%`
  const facts = [isCancelling && 'cancelling', attempt && `attempt ${attempt}`, until && `until ${clock(until)}`]
  const label = <bdi class="clip">{nameOfRow(row)}</bdi>
  return (
    <div>
      <span class="label">
        <small>{type === 'run' ? workflow : type === 'omitted' ? '…' : type}</small>
        {type === 'run' && depth > 0 ? <a href={hrefWith({ run: `${workflow}/${key}` })}>{label}</a> : label}
        {status !== undefined && <Status status={status} />}
        {facts.some(Boolean) && <small>{facts.filter(Boolean).join(', ')}</small>}
        {children}
      </span>
      {at !== undefined && (
        <>
          <span class="span" title={`began ${clock(at)}`}>
            <i class={status} style={{ left: percent(at - top.at!), width: percent(ms) }} />
          </span>
          <small class="time">{duration(ms)}</small>
        </>
      )}
    </div>
  )
}

/** The acts that would change a run in its present state. */
function possibleActs(rows: readonly TreeRow[], outlook: RetryOutlook | undefined): SteerRequest['act'][] {
  const { status = 'new', isCancelling } = rows[0]!
  const awaitsAttempt = rows.some((row) => row.depth === 1 && row.type === 'step' && row.status === 'waiting')
  const isOpen = status !== 'new' && !hasEnded({ status })
  const isPossible = {
    retry: status === 'stuck' || (status === 'waiting' && awaitsAttempt) || outlook?.refusal === null,
    cancel: isOpen && !isCancelling,
    kill: isOpen,
  }
  return (['retry', 'cancel', 'kill'] as const).filter((act) => isPossible[act])
}

function Acts({
  run,
  rows,
  outlook,
}: {
  run: Target
  rows: readonly TreeRow[]
  outlook: RetryOutlook | undefined
}): VNode {
  const [asked, setAsked] = useState<SteerRequest['act']>()
  const close = (): void => setAsked(undefined)
  const confirm = (event: SubmitEvent): void => {
    event.preventDefault()
    void postAct('/runs/steer', { act: asked!, ...run } satisfies SteerRequest)
    close()
  }
  return (
    <>
      {possibleActs(rows, outlook).map((act) => (
        <button
          key={act}
          class={act === 'kill' ? 'bad toned' : ''}
          disabled={!isLive.value}
          onClick={() => setAsked(act)}
        >
          {ACTS[act].label}
        </button>
      ))}
      {asked && (
        <Dialog title={`${ACTS[asked].label} this run?`} onClose={close}>
          <form class="body" onSubmit={confirm}>
            <p>
              {run.workflow} <bdi>{run.key}</bdi> {ACTS[asked].effect}
            </p>
            {outlook?.warning && <p class="note">It {outlook.warning}.</p>}
            <footer>
              <button type="button" autofocus onClick={close}>
                Leave it
              </button>
              <button class={asked === 'retry' ? '' : 'danger'}>{ACTS[asked].label}</button>
            </footer>
          </form>
        </Dialog>
      )}
    </>
  )
}

/** The arguments, result or signal of one row. They are read again when `revision` changes. */
function RunValues({ query, revision }: { query: ValueQuery; revision: string }): VNode {
  const { value: values, error } = useQuery<RunValue[]>('/runs/values', query, revision)
  if (error !== undefined) return <p class="bad toned">No values: {error}</p>
  if (values === undefined) return <p class="muted">Reading…</p>
  if (values.length === 0) return <p class="muted">It has no value.</p>
  return (
    <dl class="values">
      {values.map(({ label, text, isCut }) => (
        <>
          <dt>
            <small>{isCut ? `${label} (cut)` : label}</small>
          </dt>
          <dd>
            <pre tabIndex={0}>{text}</pre>
          </dd>
        </>
      ))}
    </dl>
  )
}
