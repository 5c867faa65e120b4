import { Box, render, Text, useInput, useWindowSize } from 'ink'
import { createElement, type ReactElement, useEffect, useState } from 'react'
import { holdErrors } from './hold-errors.ts'
import { keysOf } from './keys.ts'
import type { Line } from './line.ts'
import { paint } from './paint.ts'
import type { Size } from './screen-data.ts'

/** Includes repaints caused by keys. Only changed lines are sent. */
const MAX_FRAMES_A_SECOND = 10

/** Supplies frames to the terminal and receives its keys. */
export interface ScreenSource {
  lines(size: Size): readonly Line[]
  press(key: string): void
  /** Calls back when a repaint is needed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void
}

export interface TerminalOptions {
  readonly coloured: boolean
  /** Print the buffered stderr output on close. */
  readonly showErrors: boolean
}

/** Takes over the terminal. `close` restores it. */
export function openTerminal(
  show: ScreenSource,
  { coloured, showErrors }: TerminalOptions,
): { close(): Promise<void> } {
  const release = holdErrors()
  // The first frame starts at the cursor, so keys typed ahead must not be echoed.
  process.stdin.setRawMode(true)
  process.stdout.write('\r')
  const shell = render(createElement(Screen, { show, coloured }), {
    alternateScreen: true,
    incrementalRendering: true,
    interactive: true,
    exitOnCtrlC: false,
    patchConsole: false,
    maxFps: MAX_FRAMES_A_SECOND,
  })
  // Print a crash on the normal screen, where it stays readable.
  const restore = (): void => {
    shell.unmount()
    release(true)
  }
  process.on('uncaughtExceptionMonitor', restore)
  return {
    async close() {
      process.off('uncaughtExceptionMonitor', restore)
      shell.unmount()
      await shell.waitUntilExit()
      release(showErrors)
    },
  }
}

function Screen({ show, coloured }: { readonly show: ScreenSource; readonly coloured: boolean }): ReactElement {
  const [, redraw] = useState(0)
  useEffect(() => show.onChange(() => redraw((count) => count + 1)), [show])
  useInput((input, key) => {
    for (const one of keysOf(input, key)) show.press(one)
  })
  const { columns, rows } = useWindowSize()
  // Leave the last row free: a full-height frame gets out of step with the terminal when the window grows.
  const size = { columns, rows: rows - 1 }
  const lines = show.lines(size)
  return createElement(
    Box,
    { flexDirection: 'column', width: columns, height: size.rows },
    lines.map((line, i) => createElement(Text, { key: i, wrap: 'truncate-end' }, paint(line, coloured) || ' ')),
  )
}
