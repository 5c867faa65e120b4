import type { ComponentChildren, VNode } from 'preact'
import { count, type Format } from '../format.ts'
import { hrefWith, route } from '../route.ts'

export interface Column<T> {
  readonly title: string
  readonly cell: (row: T) => ComponentChildren
  /** The number in a numeric column. */
  readonly value?: (row: T) => number | undefined
}

interface TableProps<T> {
  readonly columns: readonly Column<T>[]
  readonly rows: readonly T[]
  /** Names the choices that hold the page and the order, where a view has several tables. */
  readonly name?: string
  readonly size?: number
  /** The titles of the columns that a phone leaves out, unless one of them sorts the rows. */
  readonly minor?: readonly string[]
  readonly empty: string
  readonly keyOf?: (row: T) => string
  readonly classOf?: (row: T) => string
}

/** @param isBad whether a value above 0 is a failure */
export function numeric<T>(
  title: string,
  value: (row: T) => number | undefined,
  show: Format,
  isBad = false,
): Column<T> {
  const cell = (row: T): VNode => (
    <span class={!value(row) ? 'muted' : isBad ? 'bad toned' : ''}>{show(value(row))}</span>
  )
  return { title, value, cell }
}

/** A table in pages, which a click on a numeric column sorts. */
export function Table<T>({ columns, rows, name = '', size = 10, minor, empty, keyOf, classOf }: TableProps<T>): VNode {
  if (rows.length === 0) return <p class="nothing">{empty}</p>
  const [sort, page] = name === '' ? ['sort', 'page'] : [`${name}-sort`, `${name}-page`]
  const order = columns.find(({ title }) => title === route.value.choices[sort])?.value
  const [shown, pager] = paged(order ? rows.toSorted((a, b) => (order(b) ?? -1) - (order(a) ?? -1)) : rows, size, page)
  const classesOf = ({ title, value }: Column<T>): string =>
    `${value ? 'number' : ''} ${minor?.includes(title) && !(value && value === order) ? 'minor' : ''}`
  return (
    <>
      <div class="scroll">
        <table>
          <thead>
            <tr>
              {columns.map((column) => {
                const { title, value } = column
                const isSorted = value !== undefined && value === order
                return (
                  <th class={classesOf(column)} aria-sort={isSorted ? 'descending' : undefined}>
                    {value ? (
                      <a href={hrefWith({ [sort]: isSorted ? undefined : title, [page]: undefined })}>{title}</a>
                    ) : (
                      title
                    )}
                  </th>
                )
              })}
            </tr>
          </thead>
          <tbody>
            {shown.map((row) => (
              <tr key={keyOf?.(row)} class={classOf?.(row)}>
                {columns.map((column) => (
                  <td class={classesOf(column)}>{column.cell(row)}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {pager}
    </>
  )
}

/** The page of a list that the address chooses, and the links to the others. */
export function paged<T>(all: readonly T[], size: number, choice: string): [readonly T[], VNode | null] {
  const last = Math.ceil(all.length / size)
  if (last <= 1) return [all, null]
  const page = Math.min(last, Math.max(1, Math.floor(Number(route.value.choices[choice])) || 1))
  const link = (to: number, label: string): VNode => (
    <a class="button" aria-disabled={to === page} href={hrefWith({ [choice]: String(to) })}>
      {label}
    </a>
  )
  const [from, to] = [(page - 1) * size, Math.min(all.length, page * size)]
  const pager = (
    <footer class="pager">
      <span>
        {count(from + 1)}–{count(to)} of {count(all.length)}
      </span>
      {link(1, 'First')}
      {link(Math.max(1, page - 1), 'Previous')}
      {link(Math.min(last, page + 1), 'Next')}
      {link(last, 'Last')}
    </footer>
  )
  return [all.slice(from, to), pager]
}
