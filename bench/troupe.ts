import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'

/** Each root's name, followed by its actors' names. */
const TREES = [
  ['theatre', 'frank', 'gretchen', 'hamlet'],
  ['opera', 'tenor', 'soprano', 'chorus', 'bass'],
  ['circus', 'clown', 'lion', 'juggler'],
]
export const TROUPE: readonly string[] = TREES.flat()

/** A mesh of three roots with ten actors, each a process of its own, on this machine. */
export interface Troupe extends AsyncDisposable {
  /** The runtime and state directory, removed on disposal. */
  readonly directory: string
  /** The environment that commands need to find the mesh. */
  readonly env: NodeJS.ProcessEnv
  readonly roots: readonly ChildProcess[]
}

export async function startTroupe(): Promise<Troupe> {
  const directory = mkdtempSync(join(tmpdir(), 'greenroom-troupe-'))
  const env = {
    ...process.env,
    XDG_RUNTIME_DIR: directory,
    XDG_STATE_HOME: directory,
    XDG_CONFIG_HOME: directory,
    GREENROOM_MESH: 'bench',
  }
  const program = fileURLToPath(new URL('../test/cli/fixtures/troupe.ts', import.meta.url))
  const roots: ChildProcess[] = []
  const troupe: Troupe = {
    directory,
    env,
    roots,
    async [Symbol.asyncDispose]() {
      for (const root of roots) root.kill('SIGTERM')
      await Promise.all(
        roots.map(
          async (root) =>
            root.exitCode ?? root.signalCode ?? (await new Promise((resolve) => root.once('exit', resolve))),
        ),
      )
      rmSync(directory, { recursive: true, force: true })
    },
  }
  await Promise.all(
    TREES.map(async ([root = '', ...actors]) => {
      const child = spawn(process.execPath, [program, 'bench', String(TROUPE.length), root, ...actors], {
        env: { ...env, TROUPE_START: 'process' },
        stdio: ['ignore', 'pipe', 'inherit'],
      })
      roots.push(child)
      for await (const line of createInterface({ input: child.stdout })) if (line === `${root} is ready`) break
      child.stdout.resume()
    }),
  )
  return troupe
}
