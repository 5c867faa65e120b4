// Runs a small shop on four programs, and serves its dashboard until Ctrl-C.
//   npm start -- --web
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { cancelScope, currentSignal, sleep } from 'greenroom'
import manifest from 'greenroom/package.json' with { type: 'json' }
import { HOSTS } from './shop-host.ts'

const MESH = 'shop'
const COMMAND = new URL(manifest.bin.greenroom, import.meta.resolve('greenroom/package.json')).href
/** Milliseconds until a killed host starts again. */
const RESTART_MS = 8_000

export async function showInBrowser(): Promise<void> {
  console.log('Four programs run a shop, in real processes on this machine.')
  console.log('Open the address below, kill the arbiter, and watch the election. Ctrl-C ends the demo.\n')
  // A clone builds its bundle at first use. This run does it once, instead of all programs at the same time.
  await runProgram(COMMAND, ['--version'], 'ignore')
  await cancelScope(async (scope) => {
    const hosts = Promise.allSettled(Object.keys(HOSTS).map(keepRunning))
    try {
      const code = await runProgram(COMMAND, ['watch', '--web', '--act', '--mesh', MESH], 'inherit')
      process.exitCode ??= code ?? 1
    } finally {
      scope.cancel('the dashboard has ended')
      await hosts
    }
  })
}

async function keepRunning(name: string): Promise<never> {
  for (;;) {
    // The dashboard shows its log.
    await runProgram('./shop-host.ts', [name, MESH], 'ignore')
    await sleep(RESTART_MS)
  }
}

/** Runs a program until it exits, and returns its exit code. A cancel stops it. */
async function runProgram(file: string, args: string[], output: 'inherit' | 'ignore'): Promise<number | null> {
  const signal = currentSignal()
  signal.throwIfAborted()
  const paths = ['--import', import.meta.resolve('./stop-with-parent.ts'), fileURLToPath(import.meta.resolve(file))]
  const child = spawn(process.execPath, [...paths, ...args], { stdio: ['ignore', output, output, 'ipc'] })
  const stop = (): void => void (child.connected && child.disconnect())
  signal.addEventListener('abort', stop)
  await once(child, 'exit').finally(() => signal.removeEventListener('abort', stop))
  return child.exitCode
}
