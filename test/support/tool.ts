import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { eventually } from './eventually.ts'

const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin` }

export interface Tool extends AsyncDisposable {
  /** The first match in what it has printed, or prints later. */
  waitFor(pattern: RegExp): Promise<RegExpExecArray>
}

export function hasTools(...names: readonly string[]): boolean {
  return names.every((name) => spawnSync('sh', ['-c', `command -v ${name}`], { env }).status === 0)
}

/** Starts a system program. Disposal kills it. */
export function startTool(...[command = '', ...args]: readonly string[]): Tool {
  const child = spawn(command, args, { env, stdio: ['ignore', 'pipe', 'pipe'] })
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
  return {
    waitFor: async (pattern) =>
      await eventually(`${command} prints ${pattern}`, () => {
        const match = pattern.exec(output)
        if (match === null) throw new Error(`it has printed: ${output}`)
        return match
      }),
    [Symbol.asyncDispose]: async () => {
      child.kill('SIGKILL')
      await closed
    },
  }
}
