import { delimiter, dirname, join } from 'node:path'
import { environment } from '../../nursery/process/environment.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { parseObject } from '../../features/code/scan/resolver.ts'
import { grantsOfActor } from '../../features/grants/lazy-grants.ts'
import { DEFAULTS_VARIABLE, type DeployedDefaults, HIDDEN_VARIABLE } from '../actor/deployed-defaults.ts'
import { TRIAL_VARIABLE } from '../../durable/kind/trial-variable.ts'
import { packageVariables } from '../start/npm-variables.ts'
import { readText } from '../start/project-files.ts'
import { hiddenVariables } from './hidden-variables.ts'
import type { ReleaseContext } from './release-context.ts'

/** What an instance of either form gets on top of the root's variables. @param index from 0 */
export function instanceVariables(context: ReleaseContext, index: number): NodeJS.ProcessEnv {
  return {
    ...releaseVariables(context),
    ...(context.mustCheckRuns() ? { [TRIAL_VARIABLE]: String(Date.now() + context.startMs) } : {}),
    GREENROOM_INSTANCE_INDEX: String(index),
  }
}

/** The project's root in the working copy. */
export function projectFolder({ shipped, release }: ReleaseContext): string {
  return join(shipped.copy, release.root ?? '')
}

/** All variables of a folder's start script. */
export function scriptEnvironment(context: ReleaseContext, index: number): NodeJS.ProcessEnv {
  const { name, release } = context
  const script = { npm_command: 'start', npm_lifecycle_event: 'start', npm_lifecycle_script: release.start?.script }
  const mesh = meshVariables(context, name, release.groups)
  return environmentWith(context, { ...script, ...mesh, ...instanceVariables(context, index) })
}

/** All variables of `exec` and `--release-command`. If such a command joins the mesh, it must not take a service's calls. */
export function commandEnvironment(context: ReleaseContext): NodeJS.ProcessEnv {
  const mesh = meshVariables(context, `${context.name}-command`, [])
  return environmentWith(context, { ...mesh, ...releaseVariables(context) })
}

function environmentWith(context: ReleaseContext, own: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  // A root that npm has started has these for its own package.
  const inherited = Object.entries(environment()).filter(([name]) => !/^npm_(package|lifecycle)_/.test(name))
  return {
    ...Object.fromEntries(inherited),
    ...npmVariables(projectFolder(context)),
    ...own,
    PATH: [...commandFolders(context), own['PATH'] ?? process.env['PATH'] ?? '/usr/bin:/bin'].join(delimiter),
  }
}

function releaseVariables({ release, variables }: ReleaseContext): NodeJS.ProcessEnv {
  const { port } = release.settings ?? {}
  const hidden = hiddenVariables(release, variables).map(([name]) => name)
  return {
    ...Object.fromEntries(variables),
    ...(hidden.length === 0 ? {} : { [HIDDEN_VARIABLE]: hidden.join() }),
    ...(port === undefined ? {} : { PORT: String(port) }),
  }
}

/** Those that npm sets for each script of a package, except the ones that describe npm itself. */
function npmVariables(folder: string): NodeJS.ProcessEnv {
  const file = join(folder, 'package.json')
  return {
    PWD: folder,
    INIT_CWD: folder,
    NODE: process.execPath,
    npm_node_execpath: process.execPath,
    npm_package_json: file,
    ...Object.fromEntries(packageVariables(parseObject(readText(file)) ?? {})),
  }
}

/** They put the application's `joinMesh()` into the host's mesh. */
function meshVariables(
  { runtime, release }: ReleaseContext,
  name: string,
  groups: readonly string[],
): NodeJS.ProcessEnv {
  const { mesh, profile } = runtime.options
  const { store } = runtime.options as { store?: string }
  const { drainMs, version } = release
  const grants = grantsOfActor(runtime).isRequired ? 'required' : 'open'
  const defaults: DeployedDefaults = {
    host: { name: runtime.self.name, id: runtime.self.id },
    mesh,
    name,
    groups,
    version: shortVersion(version),
    drainMs,
    profile,
    grants,
    history: runtime.history !== undefined,
  }
  return {
    GREENROOM_MESH: mesh,
    GREENROOM_SHIP: 'on',
    ...(store === undefined ? {} : { GREENROOM_STORE: store }),
    [DEFAULTS_VARIABLE]: JSON.stringify(defaults),
  }
}

/** The commands of the project and of the workspace around it, and then the root's own Node. */
function commandFolders(context: ReleaseContext): string[] {
  const folders: string[] = []
  for (let folder = projectFolder(context); folder.startsWith(context.shipped.copy); folder = dirname(folder))
    folders.push(join(folder, 'node_modules', '.bin'))
  return [...folders, dirname(process.execPath)]
}
