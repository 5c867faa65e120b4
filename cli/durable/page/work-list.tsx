import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { clock, plural } from '../../kit/page/format.ts'
import { postAct } from '../../kit/page/parts/acts.tsx'
import { Badge } from '../../kit/page/parts/basics.tsx'
import { Dialog } from '../../kit/page/parts/dialog.tsx'
import { paged } from '../../kit/page/parts/table.tsx'
import { useQuery } from '../../kit/page/request.ts'
import { hrefWith, route } from '../../kit/page/route.ts'
import { hello, isLive } from '../../kit/page/state.ts'
import { WORK_PAGE, type WorkAct, type WorkList } from '../../../durable/admin/work.ts'
import type { RepairRequest, WorkQuery, WorkRow } from '../messages.ts'
import { Key } from './key.tsx'

const TONES = { waiting: 'good', running: 'good', failing: 'warn', parked: 'bad' } as const

interface PagedWorkProps {
  readonly query: WorkQuery
  /** The name of the URL's parameter that holds the page's number. */
  readonly choice: string
  /** The list is read again when this changes. */
  readonly revision: string
  /** Shown if no replica gives the list. */
  readonly fallback?: readonly WorkRow[]
}

/** Timers and sends, which a replica reads from the store a page at a time. */
export function PagedWork({ query, choice, revision, fallback = [] }: PagedWorkProps): VNode {
  const page = Math.max(1, Math.floor(Number(route.value.choices[choice])) || 1) - 1
  const { value, error } = useQuery<WorkList<WorkRow>>('/entities/work', { ...query, page }, revision)
  if (value === undefined && error === undefined) return <p class="nothing">Reading…</p>
  const [, pager] = paged(Array.from({ length: value?.total ?? 0 }), WORK_PAGE, choice)
  const command = query.key === undefined ? `failing ${query.kind}` : 'show'
  return (
    <>
      <ul class="work" aria-label="Timers and sends">
        {(value?.items ?? fallback).map((row) => (
          <WorkItem key={row.target?.id} kind={query.kind} row={row} showsKey={query.key === undefined} />
        ))}
      </ul>
      {pager}
      {error !== undefined && <p class="aside">No full list of timers and sends: {error}</p>}
      {value?.total === 0 && value.isComplete && <p class="aside">No timers or sends.</p>}
      {value?.isComplete === false && (
        <p class="aside">
          The store may have more: use <code>greenroom entities {command}</code>.
        </p>
      )}
    </>
  )
}

function WorkItem({ kind, row, showsKey }: { kind: string; row: WorkRow; showsKey: boolean }): VNode {
  const { key, work, status, attempts, due, error, target } = row
  const facts = [
    attempts > 0 && plural(attempts, 'failed attempt'),
    due !== null && status !== 'running' && `next ${clock(due)}`,
  ]
  return (
    <li>
      <div>
        <Badge tone={TONES[status]}>{status}</Badge>
        {showsKey &&
          (target === undefined ? (
            <Key text={key} />
          ) : (
            <a href={hrefWith({ entity: `${kind}/${target.key}`, 'timers-page': undefined })}>
              <Key text={key} />
            </a>
          ))}
        {row.function !== null && <strong class="clip">{row.function}</strong>}
        <bdi class="clip muted" title={work}>
          {work}
        </bdi>
        <small>{facts.filter(Boolean).join(', ')}</small>
        {target !== undefined && hello.value?.mayAct && <Repairs kind={kind} row={row} />}
      </div>
      {error !== null && <p class="bad toned">{error}</p>}
    </li>
  )
}

/** The buttons Retry and Drop. Both ask for confirmation, because the list can move under the pointer. */
function Repairs({ kind, row }: { kind: string; row: WorkRow }): VNode {
  const [asked, setAsked] = useState<WorkAct>()
  const label = asked === 'drop' ? 'Drop' : 'Retry'
  const close = (): void => setAsked(undefined)
  const confirm = (event: SubmitEvent): void => {
    event.preventDefault()
    void postAct('/entities/repair', { act: asked!, kind, ...row.target! } satisfies RepairRequest)
    close()
  }
  return (
    <span class="repairs">
      {row.attempts > 0 && (
        <button disabled={!isLive.value || row.status === 'running'} onClick={() => setAsked('retry')}>
          Retry
        </button>
      )}
      <button class="bad toned" disabled={!isLive.value} onClick={() => setAsked('drop')}>
        Drop
      </button>
      {asked && (
        <Dialog title={`${label} ${row.function ?? 'it'}?`} onClose={close}>
          <form class="body" onSubmit={confirm}>
            <p>
              <bdi>{row.work}</bdi> of {kind} <bdi>{row.key}</bdi>{' '}
              {asked === 'drop'
                ? "is deleted for good. A running attempt is cancelled, and its 'otherwise' will not run."
                : 'runs now, with the same callId.'}
            </p>
            <footer>
              <button type="button" autofocus onClick={close}>
                Leave it
              </button>
              <button class={asked === 'drop' ? 'danger' : ''}>{label}</button>
            </footer>
          </form>
        </Dialog>
      )}
    </span>
  )
}
