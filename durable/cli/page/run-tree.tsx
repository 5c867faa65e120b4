import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { clock, duration } from '../../../cli/kit/page/format.ts'
import { postAct } from '../../../cli/kit/page/parts/acts.tsx'
import { Badge } from '../../../cli/kit/page/parts/basics.tsx'
import { Dialog } from '../../../cli/kit/page/parts/dialog.tsx'
import { useQuery } from '../../../cli/kit/page/request.ts'
import { hrefWith } from '../../../cli/kit/page/route.ts'
import { hello, isLive } from '../../../cli/kit/page/state.ts'
import { hasEnded, type RunStatus } from '../../kind/run-state.ts'
import type { TreeRow } from '../../workflow/tree-rows.ts'
import type { SteerRequest } from '../messages.ts'
import { Key } from './key.tsx'

const TICK_MS = 1_000

type Target = Omit<SteerRequest, 'act'>

const ACTS: Readonly<Record<SteerRequest['act'], { readonly label: string; readonly effect: string }>> = {
  retry: { label: 'Retry', effect: 'is tried again now, from its failed step or where it is stuck.' },
  cancel: { label: 'Cancel', effect: 'is cancelled with its children, which then clean up.' },
  kill: { label: 'Kill', effect: 'ends at once with its children. No clean-up runs.' },
}

/** Changes each second. Runs make no events, so their queries are repeated by time. */
export function useTicks(): string {
  const [ticks, setTicks] = useState(0)
  useEffect(() => {
    const timer = setInterval(() => setTicks((before) => before + 1), TICK_MS)
    return () => clearInterval(timer)
  }, [])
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
  return (
    <section ref={card} class="card entity run-tree" aria-label="Run">
      <header>
        <h2 class="clip">{run.workflow}</h2>
        <Key text={run.key} />
        {top?.traceId !== undefined && <small>trace {top.traceId}</small>}
        <span class="repairs">
          {top !== undefined && hello.value?.mayAct && <Acts run={run} status={top.status!} />}
          <a href={hrefWith({ run: undefined })}>Close</a>
        </span>
      </header>
      {error !== undefined && <p class="aside bad toned">No tree: {error}</p>}
      {top?.status === 'new' && <p class="aside">This run was never started, or has been deleted.</p>}
      <ul aria-label="Steps and children">
        {top?.status !== 'new' && rows?.map((row) => <Row row={row} top={top!} />)}
      </ul>
    </section>
  )
}

function Row({ row, top }: { row: TreeRow; top: TreeRow }): VNode {
  const { depth, type, name, status, at, ms = 0, until, attempt, error, workflow, key, isCancelling } = row
  const percent = (part: number): string => `${Math.min(100, Math.max(0, (100 * part) / Math.max(1, top.ms ?? 1)))}%`
  const facts = [isCancelling && 'cancelling', attempt && `attempt ${attempt}`, until && `until ${clock(until)}`]
  const label = <bdi class="clip">{name}</bdi>
  return (
    <li style={{ '--depth': depth }}>
      <div>
        <span class="label">
          <small>{type === 'run' ? workflow : type === 'omitted' ? '…' : type}</small>
          {type === 'run' && depth > 0 ? <a href={hrefWith({ run: `${workflow}/${key}` })}>{label}</a> : label}
          {status !== undefined && <Status status={status} />}
          <small>{facts.filter(Boolean).join(', ')}</small>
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
      {row.shown !== undefined && <p class="muted">shows {row.shown}</p>}
      {error !== undefined && <p class={status === 'cancelled' ? 'muted' : 'bad toned'}>{error}</p>}
    </li>
  )
}

function Acts({ run, status }: { run: Target; status: RunStatus }): VNode {
  const [asked, setAsked] = useState<SteerRequest['act']>()
  const mayRetry = status === 'stuck' || status === 'failed' || status === 'waiting'
  const isOpen = status !== 'new' && !hasEnded({ status })
  const offered = [...(mayRetry ? (['retry'] as const) : []), ...(isOpen ? (['cancel', 'kill'] as const) : [])]
  const close = (): void => setAsked(undefined)
  const confirm = (event: SubmitEvent): void => {
    event.preventDefault()
    void postAct('/runs/steer', { act: asked!, ...run } satisfies SteerRequest)
    close()
  }
  return (
    <>
      {offered.map((act) => (
        <button class={act === 'kill' ? 'bad toned' : ''} disabled={!isLive.value} onClick={() => setAsked(act)}>
          {ACTS[act].label}
        </button>
      ))}
      {asked && (
        <Dialog title={`${ACTS[asked].label} this run?`} onClose={close}>
          <form class="body" onSubmit={confirm}>
            <p>
              {run.workflow} <bdi>{run.key}</bdi> {ACTS[asked].effect}
            </p>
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
