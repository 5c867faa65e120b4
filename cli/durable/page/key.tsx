import type { VNode } from 'preact'

/** A long key is cut on the screen, but can be copied whole. `bdi` isolates its writing direction from the text around it. */
export function Key({ text }: { text: string }): VNode {
  if (text === '') return <small>the empty key</small>
  return (
    <bdi class="key clip" title={text}>
      {text}
    </bdi>
  )
}
