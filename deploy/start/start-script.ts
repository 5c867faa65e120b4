// Plans how a host starts a folder. Only the process that `exec` starts gets the shared port, so the script is split
// and rewritten until that process is the server.
import { spawnSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { unquote } from '../../node/input/unquote.ts'
import { checkBuild } from './check-build.ts'
import { type Context, expandScript, expandWithHooks, joinSteps, startScriptOf, type Step } from './expand-script.ts'
import { readPackage, scriptOf } from './project-files.ts'

/** `before`, `setup` and `run` are `sh` text for the project's root. */
export interface StartPlan {
  /** As the user wrote it. */
  readonly script: string
  /** Runs once, before the instances start. */
  readonly before?: string
  /** Sets the variables and the working directory in the shell of each instance. */
  readonly setup?: string
  readonly run: string
  /** Whether `exec` can start `run`, and that process is the server. */
  readonly isSimple: boolean
  /** The unquoted words of each simple command. */
  readonly commands: string[][]
  /** For the user. They quote the project's text unescaped. */
  readonly notes: string[]
}

/**
 * Plans `command`, or else what `npm start` runs in the folder.
 * @throws InvalidArgument if there is no package.json, nothing to start, or no build to start from.
 */
export function planStart(folder: string, command: string | undefined): StartPlan {
  const root = resolve(folder)
  const script = chooseScript(root, command)
  const context: Context = { folder: root, scope: root, isLast: true, callers: [], notes: new Set() }
  const steps = command === undefined ? expandWithHooks('start', script, context) : expandScript(script, context)
  const server = steps.at(-1)
  if (server === undefined || server.kind === 'setup')
    throw new InvalidArgument(`'${script}' starts no program: end it with a command such as 'node server.js'`)

  checkSyntax(script, steps)

  const setup = steps.filter(({ kind }) => kind === 'setup')
  const earlier = steps.filter((step) => step.kind !== 'setup' && step !== server)
  const before = steps.slice(0, steps.findLastIndex((step) => earlier.includes(step)) + 1)
  return {
    script,
    ...(before.length === 0 ? {} : { before: joinSteps(before) }),
    ...(setup.length === 0 ? {} : { setup: joinSteps(setup) }),
    run: server.source,
    isSimple: server.kind === 'simple',
    commands: steps.flatMap(({ commands }) => commands.map((words) => words.map(({ text }) => text))),
    notes: [...context.notes, ...checkBuild(root, server, earlier), ...adviseOnNest(root, script, earlier)],
  }
}

function chooseScript(root: string, command: string | undefined): string {
  // A folder needs a package.json even with --command.
  readPackage(root)
  const script = command === undefined ? startScriptOf(root) : unquote(command)
  if (script !== undefined) return script
  const cure = `add a "start" script, or give a command, as in --command 'node app.js'`
  throw new InvalidArgument(`${join(root, 'package.json')} has no "start" script and no "main": ${cure}`)
}

/** A host would find the mistake only after it has stopped the running release. Without a local `sh`, it is left to the host. */
function checkSyntax(script: string, steps: readonly Step[]): void {
  if (!steps.some(({ kind }) => kind === 'compound')) return
  const { status, stderr } = spawnSync('sh', ['-n'], { input: joinSteps(steps), encoding: 'utf8' })
  if (status !== null && status !== 0)
    throw new InvalidArgument(`sh cannot read '${script}' (${stderr.trim()}): check its quotes and operators`)
}

function adviseOnNest(root: string, script: string, earlier: readonly Step[]): string[] {
  if (!script.includes('nest start') || !earlier.some(({ source }) => source.startsWith('nest build'))) return []
  const command = scriptOf(root, 'start:prod')?.includes('node ') ? 'npm run start:prod' : 'node dist/main'
  return [`'nest start' compiles on each host. With a local build, --command '${command}' sends less and starts sooner`]
}
