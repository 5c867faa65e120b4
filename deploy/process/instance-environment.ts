import { readFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { decodeLoosely } from '../../node/input/decode-text.ts'
import { environment } from '../../nursery/process/environment.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { grantsOfActor } from '../../features/grants/lazy-grants.ts'
import { DEFAULTS_VARIABLE, type DeployedDefaults, HIDDEN_VARIABLE } from '../actor/deployed-defaults.ts'
import { TRIAL_VARIABLE } from '../../durable/workflow/trial-variable.ts'
import { hiddenVariables } from './hidden-variables.ts'
import type { ReleaseContext } from './release-context.ts'

/** What an instance of either form gets on top of the root's variables. @param index from 0 */
export function instanceVariables(context: ReleaseContext, index: number): NodeJS.ProcessEnv {
  const { release, variables, startMs } = context
  const { port } = release.settings ?? {}
  const hidden = hiddenVariables(release, variables).map(([name]) => name)
  return {
    ...Object.fromEntries(variables),
    ...(hidden.length === 0 ? {} : { [HIDDEN_VARIABLE]: hidden.join() }),
    ...(port === undefined ? {} : { PORT: String(port) }),
    ...(context.isStartingOnTrial() ? { [TRIAL_VARIABLE]: String(Date.now() + startMs) } : {}),
    GREENROOM_INSTANCE_INDEX: String(index),
  }
}

/** The project's root in the working copy. */
export function projectFolder({ shipped, release }: ReleaseContext): string {
  return join(shipped.copy, release.root ?? '')
}

/** All variables of a folder's scripts. */
export function scriptEnvironment(context: ReleaseContext, index: number): NodeJS.ProcessEnv {
  // A root that npm has started has these for its own package.
  const inherited = Object.entries(environment()).filter(([name]) => !/^npm_(package|lifecycle)_/.test(name))
  const own = instanceVariables(context, index)
  return {
    ...Object.fromEntries(inherited),
    ...npmVariables(projectFolder(context)),
    ...meshVariables(context),
    ...own,
    PATH: [...commandFolders(context), own['PATH'] ?? process.env['PATH'] ?? '/usr/bin:/bin'].join(delimiter),
  }
}

/** Those of `npm start` that programs read. */
function npmVariables(folder: string): NodeJS.ProcessEnv {
  const file = join(folder, 'package.json')
  const json = JSON.parse(decodeLoosely(readFileSync(file))) as { name?: string; version?: string; config?: object }
  const config = Object.entries(json.config ?? {}).map(([key, value]) => [`npm_package_config_${key}`, `${value}`])
  return {
    PWD: folder,
    INIT_CWD: folder,
    npm_lifecycle_event: 'start',
    npm_package_json: file,
    npm_package_name: json.name,
    npm_package_version: json.version,
    ...(Object.fromEntries(config) as NodeJS.ProcessEnv),
  }
}

/** They put the application's `joinMesh()` into the host's mesh. Earlier releases of greenroom read the first three. */
function meshVariables({ runtime, name, release }: ReleaseContext): NodeJS.ProcessEnv {
  const { mesh, profile } = runtime.options
  const { store } = runtime.options as { store?: string }
  const { groups, drainMs, version } = release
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
