// Plans how a host starts a folder. Only the process that `exec` starts gets the shared port, so the script is split
// and rewritten until that process is the server.
import { spawnSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { unquote } from '../../node/input/unquote.ts'
import { checkBuild, entryOf } from './check-build.ts'
import { type Context, expandScript, expandWithHooks, joinSteps, startScriptOf, type Step } from './expand-script.ts'
import { readPackage, scriptOf } from './project-files.ts'

const RUNS_COMMAND = /\$\((?!\()|`|\$\$/

/** `before`, `setup` and `run` are `sh` text for the project's root. */
export interface StartPlan {
  /** As the user wrote it. */
  readonly script: string
  /** Runs once, before the instances start. */
  readonly before?: string
  /** The same, but it goes on after a command has failed. Only set if there are several. */
  readonly lenientBefore?: string
  /** Sets the variables and the working directory in the shell of each instance. */
  readonly setup?: string
  readonly run: string
  /** Whether `exec` can start `run`, and that process is the server. */
  readonly isSimple: boolean
  /** The absolute path that the server starts from, if that is certain. */
  readonly entry?: string | undefined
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
  const expanded = command === undefined ? expandWithHooks('start', script, context) : expandScript(script, context)
  const steps = withDevPackages(expanded)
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
    ...(earlier.length < 2 ? {} : { lenientBefore: joinLeniently(before) }),
    ...(setup.length === 0 ? {} : { setup: joinSteps(setup) }),
    run: server.source,
    isSimple: server.kind === 'simple',
    entry: entryOf(server),
    commands: wordsOf(steps),
    notes: [
      ...context.notes,
      ...checkBuild(root, server, earlier),
      ...noteRepeatedSetup(before),
      ...adviseOnNest(root, script, earlier),
    ],
  }
}

/**
 * Plans a command that runs to its end, so that it needs no package manager on a host.
 * @throws InvalidArgument if it is empty, or names a script that the project lacks
 */
export function planCommand(folder: string, command: string): Pick<StartPlan, 'run' | 'commands' | 'notes'> {
  const root = resolve(folder)
  const context: Context = { folder: root, scope: root, isLast: false, callers: [], notes: new Set() }
  const steps = expandScript(unquote(command), context)
  if (steps.length === 0)
    throw new InvalidArgument(`'${command}' runs nothing: give a command such as 'node migrate.js'`)
  checkSyntax(command, steps)
  return { run: joinSteps(withDevPackages(steps)), commands: wordsOf(steps), notes: [...context.notes] }
}

/** With NODE_ENV=production, an install would leave out the packages that a build needs, unless it is told otherwise. */
function withDevPackages(steps: readonly Step[]): readonly Step[] {
  const call = wordsOf(steps).find(
    (words) => /^(npm|pnpm|yarn)$/.test(words[0] ?? '') && !words.some((word) => /^--(omit|only|prod)/.test(word)),
  )
  if (call === undefined) return steps
  const variable = call[0] === 'npm' ? 'npm_config_include=dev' : 'npm_config_production=false'
  return [{ kind: 'setup', source: `export ${variable}`, commands: [] }, ...steps]
}

function wordsOf(steps: readonly Step[]): string[][] {
  return steps.flatMap(({ commands }) => commands.map((words) => words.map(({ text }) => text)))
}

/** A build must still run after a migration that has failed. Nothing may run after a failed `cd`. */
function joinLeniently(steps: readonly Step[]): string {
  const lines = steps.map(({ kind, source }) => `${source} || ${kind === 'setup' ? 'exit' : 'greenroom_status=$?'}`)
  return [...lines, 'exit ${greenroom_status-0}'].join('\n')
}

/** npm runs a script in one shell. A host has one for the first part, and one for each instance. */
function noteRepeatedSetup(before: readonly Step[]): string[] {
  const repeated = before.filter(({ kind, source }) => kind === 'setup' && RUNS_COMMAND.test(withoutLiterals(source)))
  const cure = 'If all need the same value, give it with --env, or write it to a file first'
  return repeated.map(
    ({ source }) => `'${source}' runs for the first part of the script, and again for each instance. ${cure}`,
  )
}

function withoutLiterals(source: string): string {
  return source.replaceAll(/(?<=^|[\s=])'[^']*'/g, '')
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
