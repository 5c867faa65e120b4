import { fileURLToPath } from 'node:url'
import assert from 'node:assert'
import { openTerminalOf, type Terminal } from '../../../cli/support/terminal.ts'
import { eventually } from '../../../support/eventually.ts'

export const PROGRAM = fileURLToPath(new URL('../fixtures/program.ts', import.meta.url))
export const GREENROOM = [process.execPath, fileURLToPath(new URL('../../../../cli/index.ts', import.meta.url))]

/** A command in a pseudo-terminal that is tall enough never to scroll. */
export class Session implements Disposable {
  readonly terminal: Terminal
  #read = 0

  constructor(directory: string, words: readonly string[]) {
    const after = 'echo "exit code $? $(stty -a | grep -oE -- "-?icanon")"; exec cat'
    this.terminal = openTerminalOf(
      directory,
      200,
      300,
      `env -u NO_COLOR FORCE_COLOR=1 ${words.map((word) => `'${word}'`).join(' ')}; ${after}`,
    )
  }

  get text(): string {
    return this.terminal.screen().join('\n').trimEnd()
  }

  /** Waits until the output since the last typed line matches, and returns that output. */
  async see(pattern: RegExp): Promise<string> {
    const look = async (): Promise<string> => {
      const { text } = this
      if (pattern.test(text.slice(this.#read))) return text.slice(this.#read)
      // Each look starts a process.
      await new Promise((resolve) => setTimeout(resolve, 50))
      throw new Error(text)
    }
    return await eventually(`the terminal shows ${pattern}`, look, 20_000)
  }

  /** Types a line, and waits for the next prompt or for `until`. */
  async type(line: string, until = /\n\w+>$/): Promise<string> {
    this.#read = line === 'sticky' ? 0 : this.text.length
    this.terminal.press('-l', '--', `${line}\r`)
    return await this.see(until)
  }

  pidOf(name: string): number {
    return Number(new RegExp(`pid of ${name} (\\d+)`).exec(this.text)![1])
  }

  /** Also checks that the terminal has left raw mode. */
  async expectExit(code: number): Promise<void> {
    this.#read = 0
    assert.match(await this.see(/exit code \d+/), new RegExp(`exit code ${code} icanon`))
    assert.doesNotMatch(this.text, /Waiting for the debugger/)
  }

  [Symbol.dispose](): void {
    this.terminal[Symbol.dispose]()
  }
}
