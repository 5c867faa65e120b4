import type { VNode } from 'preact'
import { useQuery } from '../../kit/page/request.ts'
import type { RunValue } from '../../../durable/workflow/format/tree-rows.ts'
import type { ValueQuery } from '../messages.ts'

/** The arguments, result or signal of one row. They are read again when `revision` changes. */
export function RunValues({ query, revision }: { query: ValueQuery; revision: string }): VNode {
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
