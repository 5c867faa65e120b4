import { showCount, showRef, visible } from '../kit/output/text.ts'
import { cutLine, type Line, span } from '../kit/views/line.ts'
import type { ScreenData } from './screen-data.ts'
import type { Confirmation, ViewState } from './view-state.ts'

const QUIT_HINT = '  ? help  q quit'

/** The last line: a confirmation prompt, the filter input, a status message or key hints. */
export function footer(seen: ScreenData, view: ViewState, hasRow: boolean, columns: number): Line {
  if (view.asking !== undefined) return question(view.asking, columns)
  if (view.typing !== undefined)
    return cutLine(
      [span(`filter: ${visible(view.typing)}_`, 'strong'), span('  Enter keeps it, Esc shows all', 'dim')],
      columns,
    )
  if (seen.note !== undefined) return cutLine([span(seen.note.text, seen.note.bad ? 'bad' : 'good')], columns)
  if (view.helping) return cutLine([span('any key goes back, q quits', 'dim')], columns)
  // Keep the quit hint visible in the narrowest window.
  return [...cutLine([span(keysOf(view, hasRow), 'dim')], columns - QUIT_HINT.length), span(QUIT_HINT, 'dim')]
}

function question({ act, actor, below, asked }: Confirmation, columns: number): Line {
  const who = showRef(actor)
  const also = below === 0 ? '' : ` and the ${showCount(below, 'actor')} below it`
  const [words, key] =
    asked === 1
      ? [`${act} ${who}${also}?`, 'y: yes, any other key: no']
      : [`really ${act} ${who}${also}?`, 'capital Y: yes, any other key: no']
  // Truncate a long name instead of the key hint.
  const room = Math.max(8, columns - key.length - 1)
  return cutLine([...cutLine([span(words, 'bad')], room), span(` ${key}`, 'strong')], columns)
}

function keysOf(view: ViewState, hasRow: boolean): string {
  if (view.log !== undefined) return 'Esc back  up/down scroll  f follow  v level  c cancel'
  if (view.detail !== undefined) return 'Esc back  l log  c cancel  X kill  up/down scroll'
  const ofRow = hasRow && view.tab !== 'gone' ? 'Enter look  l log  c cancel  ' : ''
  return `${ofRow}/ filter  s sort  space pause`
}
