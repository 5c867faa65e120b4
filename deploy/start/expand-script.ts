// Turns a script into a flat list of steps, which need no package manager and no launcher.
import { globSync } from 'node:fs'
import { basename, join, relative, resolve, sep } from 'node:path'
import { workspacesOf } from '../../features/code/scan/folder/workspaces.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { ancestorsOf, isFile, parseObject } from '../../features/code/scan/resolver.ts'
import { isLauncher, withOptionalEnvFiles, withoutNest, withoutTsx } from './launchers.ts'
import { packageVariables } from './npm-variables.ts'
import { PACKAGE_MANAGERS, readRunRequest, type RunRequest } from './package-managers.ts'
import { hasCommand, readPackage, readText, scriptOf, setting } from './project-files.ts'
import { type Command, isLiteral, quote, splitScript, type Word, wordOf } from './split-script.ts'

/** One of the commands that `&&` joins. */
export interface Step {
  /** `setup` changes the shell itself, `simple` is one process, and `compound` does its work in child processes. */
  readonly kind: 'setup' | 'simple' | 'compound'
  readonly source: string
  /** The simple commands in it. */
  readonly commands: readonly (readonly Word[])[]
  /** The working directory of a simple step, if it is known. */
  readonly folder?: string | undefined
}

export interface Context {
  /** The working directory. Undefined after a `cd` that only the shell can follow. */
  readonly folder: string | undefined
  /** The folder of the package whose script this is. */
  readonly scope: string
  /** Whether the start ends with this part, so that it holds the server. */
  readonly isLast: boolean
  /** The scripts that are being expanded. */
  readonly callers: readonly string[]
  /** Collects notes for the user. */
  readonly notes: Set<string>
}

const ASSIGNMENT = /^[A-Za-z_]\w*=/
/** The commands of `sh` that change the shell itself. */
const SETUP_COMMANDS = new Set('cd export unset readonly read getopts . : eval set umask ulimit'.split(' '))
const SHELLS = new Set(['sh', 'bash', 'dash', 'zsh'])

export function expandScript(script: string, context: Context): Step[] {
  const { commands, isChain } = splitScript(script)
  if (commands.length === 0) return []
  if (!isChain) return [expandCompound(script, commands, context)]
  const steps: Step[] = []
  let { folder } = context
  for (const command of commands) {
    const isLast = context.isLast && command === commands.at(-1)
    steps.push(...expandCommand(command, { ...context, folder, isLast }))
    folder = folderAfter(command.words, folder)
  }
  return steps
}

/** The steps of `npm run NAME` in the context's package. A server's `post` script would run after its end, and is left out. */
export function expandWithHooks(name: string, script: string, context: Context): Step[] {
  const hook = (prefix: string): Step[] =>
    isolate(expandScript(scriptOf(context.scope, prefix + name) ?? '', { ...context, isLast: false }))
  if (context.isLast) return [...hook('pre'), ...nameScript(name, context), ...expandScript(script, context)]
  return [...hook('pre'), ...isolate(expandScript(script, context)), ...hook('post')]
}

/** Tells the server which script runs it. The host does that for the outermost one. */
function nameScript(name: string, { callers, scope }: Context): Step[] {
  if (callers.length === 0) return []
  const script = scriptOf(scope, name) ?? startScriptOf(scope)!
  return [
    exporting([
      ['npm_lifecycle_event', name],
      ['npm_lifecycle_script', script],
    ]),
  ]
}

/** The start script of a package, or what stands in for it. */
export function startScriptOf(folder: string): string | undefined {
  const script = scriptOf(folder, 'start')
  if (script) return script
  if (isFile(join(folder, 'server.js'))) return 'node server.js'
  const main = setting(readPackage(folder), 'main')
  return main ? `node ${quote(main)}` : undefined
}

export function joinSteps(steps: readonly Step[]): string {
  return steps.map(({ source }) => source).join(' && ')
}

/** Keeps pipes, conditions and the like, and rewrites each command in its place. */
function expandCompound(script: string, commands: readonly Command[], context: Context): Step {
  const found: (readonly Word[])[] = []
  let { folder } = context
  let source = ''
  let position = 0
  for (const command of commands) {
    const steps = expandCommand(command, { ...context, folder, isLast: false })
    const step = steps.length === 1 ? steps[0]! : subshell(steps)
    found.push(...step.commands)
    source += script.slice(position, command.start) + step.source
    position = command.end
    folder = folderAfter(command.words, folder)
  }
  source += script.slice(position)
  return { kind: 'compound', source: group(source, context.isLast), commands: found }
}

/** The server stays out of a subshell, which would lack the host's trap and so not wait for it after SIGTERM. */
function group(source: string, holdsServer: boolean): string {
  // A comment would hide the closing bracket, and `;` cannot follow another separator.
  const needsLine = /[#\n]|[;&]\s*$/.test(source)
  if (holdsServer) return needsLine ? `{ ${source}\n}` : `{ ${source}; }`
  return needsLine ? `( ${source}\n)` : `( ${source} )`
}

function expandCommand({ words, redirections }: Command, context: Context): Step[] {
  const setup = asSetup(words)
  let steps = setup === undefined ? expandWords(words, context) : [setup]
  if (setup === undefined && !context.isLast) steps = isolate(steps)
  return steps.map((step, index) =>
    index === steps.length - 1 ? { ...step, source: [step.source, ...redirections].join(' ') } : step,
  )
}

function asSetup(words: readonly Word[]): Step | undefined {
  const [program, file, ...args] = words
  if (file !== undefined && (program?.text === 'source' || program?.text === '.')) {
    // Unlike bash, sh has no `source`, and looks for a bare name only in PATH.
    const isBare = !file.text.includes('/') && isLiteral(file)
    return stepOf('setup', [wordOf('.'), isBare ? wordOf(`./${file.source}`) : file, ...args])
  }
  // Without a command, `exec` only redirects the shell's own descriptors.
  const changesShell = SETUP_COMMANDS.has(program?.text ?? '') || (program?.text === 'exec' && file === undefined)
  const isSetup = changesShell || words.every(({ source }) => ASSIGNMENT.test(source))
  return isSetup ? stepOf('setup', words) : undefined
}

function expandWords(words: readonly Word[], context: Context): Step[] {
  const [first, ...args] = words
  if (first === undefined) return []
  if (ASSIGNMENT.test(first.text)) return [stepOf('setup', [wordOf('export'), first]), ...expandWords(args, context)]
  const program = basename(first.text)
  const isPrefix = program === 'env' || program === 'cross-env' || (program === 'exec' && context.isLast)
  if (isPrefix && args[0]?.text.startsWith('-') === false) return expandWords(args, context)

  const request = readRunRequest(words)
  const expanded = request === undefined ? expandLauncher(program, args, context) : expandRequest(request, context)
  if (expanded !== undefined) return expanded
  if (SHELLS.has(program) || program.endsWith('.sh')) return [shellFileStep(words, context)]
  if (PACKAGE_MANAGERS.has(program)) context.notes.add(whyHostsNeed(program, words, request))
  const hasChild =
    request !== undefined ||
    isLauncher(
      program,
      args.map(({ text }) => text),
    )
  const command = program === 'node' ? withOptionalEnvFiles(words) : words
  return [{ ...stepOf(hasChild ? 'compound' : 'simple', command), folder: context.folder }]
}

function whyHostsNeed(manager: string, words: readonly Word[], request: RunRequest | undefined): string {
  const need = `each host needs ${manager}, to run: ${sourceOf(words)}`
  if (request?.kind !== 'command') return need
  return `${need}. It would download ${request.name.text}, which the project lacks: install that package, so that it is sent`
}

function expandLauncher(program: string, args: readonly Word[], context: Context): Step[] | undefined {
  let script: string | undefined
  if (program === 'tsx') script = withoutTsx(args)
  if (program === 'sh' && args.length === 2 && args[0]!.text === '-c' && isLiteral(args[1]!)) script = args[1]!.text
  if (program === 'nest' && context.folder !== undefined) script = withoutNest(args, context.folder)
  return script === undefined ? undefined : expandScript(script, context)
}

/** Undefined if the request is left to the package manager. */
function expandRequest(request: RunRequest, context: Context): Step[] | undefined {
  const { kind, name, args } = request
  const folder = folderOf(request, context)
  if (folder === undefined || !isLiteral(name)) return undefined
  const scope = ancestorsOf(folder).find((each) => isFile(join(each, 'package.json'))) ?? folder
  const script = name.text === 'start' ? startScriptOf(scope) : scriptOf(scope, name.text)

  if (kind !== 'command' && script !== undefined) {
    const id = `"${name.text}" in ${join(scope, 'package.json')}`
    if (context.callers.includes(id)) throw new InvalidArgument(`the script ${id} runs itself: remove that call`)
    const inner = { ...context, folder: scope, scope, callers: [...context.callers, id] }
    const whole = `${script} ${sourceOf(args)}`.trim()
    const steps = request.hasHooks ? expandWithHooks(name.text, whole, inner) : expandScript(whole, inner)
    return [...enter(inner, context), ...steps]
  }
  if (request.isOptional === true) return []
  if (kind === 'script') throw missingScript(name.text, scope)
  if (name.text !== 'node' && !hasCommand(folder, name.text)) return undefined
  const inner = { ...context, folder, scope }
  return [...enter(inner, context), ...expandWords([name, ...args], inner)]
}

/** Where a package manager runs a request. Undefined if only it can tell. */
function folderOf({ folder, workspace }: RunRequest, context: Context): string | undefined {
  const start = folderAfter(folder === undefined ? [] : [wordOf('cd'), folder], context.folder)
  if (workspace === undefined || start === undefined) return start
  return isLiteral(workspace) ? findWorkspace(start, workspace.text) : undefined
}

function missingScript(name: string, scope: string): InvalidArgument {
  const names = Object.keys(readPackage(scope)['scripts'] ?? {})
  const cure = names.length === 0 ? 'add it' : `add it, or run one of ${names.join(', ')}`
  return new InvalidArgument(`${join(scope, 'package.json')} has no script "${name}": ${cure}`)
}

/** Changes the working directory, PATH and the package's variables as a package manager does for another package. */
function enter(to: Context, from: Context): Step[] {
  const path = (start: string, end: string): string => quote(relative(start, end).replaceAll(sep, '/'))
  const steps: Step[] = []
  if (to.folder !== from.folder) steps.push(stepOf('setup', ['cd', path(from.folder!, to.folder!)].map(wordOf)))
  if (to.scope !== from.scope) {
    const commands = path(to.folder!, join(to.scope, 'node_modules', '.bin'))
    steps.push({ kind: 'setup', source: `export PATH="$PWD"/${commands}:"$PATH"`, commands: [] })
    const json = path(to.folder!, join(to.scope, 'package.json'))
    const { source } = exporting(isFile(join(to.scope, 'package.json')) ? packageVariables(readPackage(to.scope)) : [])
    steps.push({ kind: 'setup', source: `${source} npm_package_json="$PWD"/${json}`, commands: [] })
  }
  return steps
}

/** `sh` has no variable with a dash in its name, also under npm. */
function exporting(variables: readonly (readonly [name: string, value: string])[]): Step {
  const words = variables.filter(([name]) => /^\w+$/.test(name)).map(([name, value]) => `${name}=${quote(value)}`)
  return { kind: 'setup', source: ['export', ...words].join(' '), commands: [] }
}

/** A file of shell commands runs unchanged. It becomes the server only if it ends with `exec`. */
function shellFileStep(words: readonly Word[], { folder }: Context): Step {
  const file = words.find(({ text }) => !SHELLS.has(basename(text)) && !text.startsWith('-'))?.text ?? ''
  const isInline = words[1]?.text === '-c'
  const script = isInline ? file : folder && readText(resolve(folder, file))
  const commands = splitScript(script ?? '').commands.map((command) => command.words)
  const [first, program = '', ...args] = commands.at(-1)?.map(({ text }) => text) ?? []
  const isSimple = first === 'exec' && !isLauncher(basename(program), args)
  return { kind: isSimple ? 'simple' : 'compound', source: sourceOf(words), commands: [words, ...commands] }
}

function folderAfter([program, target]: readonly Word[], folder: string | undefined): string | undefined {
  if (program?.text !== 'cd') return folder
  const isKnown = folder !== undefined && target !== undefined && isLiteral(target) && !/^[-/]/.test(target.text)
  return isKnown ? resolve(folder, target.text) : undefined
}

/** Keeps the variables and the working directory of these steps from the steps that follow. */
function isolate(steps: Step[]): Step[] {
  return steps.some(({ kind }) => kind === 'setup') ? [subshell(steps)] : steps
}

function subshell(steps: readonly Step[]): Step {
  const commands = steps.flatMap((step) => step.commands)
  return { kind: 'compound', source: `( ${joinSteps(steps) || 'true'} )`, commands }
}

function stepOf(kind: Step['kind'], words: readonly Word[]): Step {
  return { kind, source: sourceOf(words), commands: [words] }
}

function sourceOf(words: readonly Word[]): string {
  return words.map(({ source }) => source).join(' ')
}

/**
 * The folder of a workspace's member, as `npm --workspace`, `pnpm --filter` or `yarn workspace` names it.
 * Undefined unless exactly one member is meant.
 */
function findWorkspace(root: string, wanted: string): string | undefined {
  const files = globSync('**/package.json', { cwd: root, exclude: (path) => basename(path) === 'node_modules' })
  const members = workspacesOf(
    root,
    jsonIn(root),
    files.map((file) => join(root, file)),
  )
  const nameOf = (folder: string): string => setting(jsonIn(folder), 'name') ?? ''
  const ways = [
    (folder: string) => nameOf(folder) === wanted,
    (folder: string) => folder === resolve(root, wanted),
    // pnpm lets a name go without its scope.
    (folder: string) => nameOf(folder).replace(/^@.*\//, '') === wanted,
  ]
  const found = ways.map((isMeant) => members.filter(isMeant)).find((all) => all.length > 0)
  return found?.length === 1 ? found[0] : undefined
}

function jsonIn(folder: string): Readonly<Record<string, unknown>> {
  return parseObject(readText(join(folder, 'package.json'))) ?? {}
}
