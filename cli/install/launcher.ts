// An upgrade of Node removes a folder such as /opt/node-v24.1.0, and any global package in it. So the units of such a host
// run a script that follows the link to the current Node, and falls back on a spare copy of that folder.
import { chmodSync, existsSync, readdirSync, realpathSync, renameSync, rmSync, statSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative } from 'node:path'
import { shellQuote } from '../../node/system/shell-quote.ts'
import { installedMeshes, LAUNCHER_FOLDER, readIfThere, unlessAbsent } from './places.ts'
import type { Step } from './step.ts'
import { attempt, replaceFile, run } from './system.ts'

/** The links in these folders belong to one user or one login. */
const PASSING = /^\/(home|root|run|tmp|var\/tmp)\//
const VERSIONED = /\d/

/** How the units start greenroom. */
export interface Launch {
  readonly program: readonly string[]
  /** None if the launcher is up to date, or not needed. */
  readonly steps: readonly Step[]
}

/** Takes the real paths of Node and of the command's file. */
export function planLaunch(node: string, command: string): Launch {
  const link = lastingLinkTo(node)
  if (!VERSIONED.test(dirname(node)))
    return { program: [VERSIONED.test(node) ? (link ?? node) : node, command], steps: [] }

  const [launcher, spare] = [join(LAUNCHER_FOLDER, 'start'), join(LAUNCHER_FOLDER, 'node')]
  const program = ['/bin/sh', launcher]
  const text = launcherText(node, command, link, spare)
  const isCopied = (file: string): boolean => statSync(file).ctimeMs <= statSync(launcher).ctimeMs
  if (readIfThere(launcher) === text && existsSync(spare) && [node, command].every(isCopied))
    return { program, steps: [] }
  const take = (): void => {
    replaceFile(launcher, text)
    chmodSync(launcher, 0o644)
  }
  return { program, steps: [keepSpare(node, spare), { what: `write ${launcher}`, text, take }] }
}

/** The hosts of all meshes share the launcher, so it goes with the last one. */
export function launcherRemovalSteps(mesh: string): Step[] {
  if (!existsSync(LAUNCHER_FOLDER) || installedMeshes().some((other) => other !== mesh)) return []
  return [{ what: `remove ${LAUNCHER_FOLDER}`, take: () => rmSync(LAUNCHER_FOLDER, { recursive: true }) }]
}

function launcherText(node: string, command: string, link: string | undefined, spare: string): string {
  const folder = folderOf(node)
  const withSpare = (file: string): string[] => [file, join(spare, relative(folder, file))].map(shellQuote)
  const nodes = [...(link === undefined ? [] : [shellQuote(link)]), ...withSpare(node)]
  const besideNode = `"$(dirname "$(readlink -f "$node")")"/${shellQuote(relative(dirname(node), command))}`
  const commands = command.startsWith(`${folder}/lib/`) ? [besideNode, ...withSpare(command)] : [shellQuote(command)]
  return `# Written by 'greenroom install', which replaces this file. It runs the first Node and greenroom that exist.
for node in ${nodes.join(' ')}; do test -x "$node" && break; done
for command in ${commands.join(' ')}; do test -r "$command" && break; done
case "$node $command" in *${spare}/*)
  echo "<4>${spare} stands in for a folder that is gone: install greenroom for the new Node, and run 'sudo greenroom install'" >&2
esac
export GREENROOM_LAUNCHER="$0"
exec "$node" "$command" "$@"
`
}

function keepSpare(node: string, spare: string): Step {
  const folder = folderOf(node)
  const parts = [folder === dirname(node) ? node : dirname(node), join(folder, 'lib')].filter(existsSync)
  const partial = `${spare}.new`
  const clear = (): void => {
    rmSync(partial, { recursive: true, force: true })
    run('install', '-d', '-m', '755', LAUNCHER_FOLDER, partial)
  }
  const take = (): void => {
    clear()
    // Hard links need no room, but cannot lead to another disk.
    if (!attempt(['cp', '-al', ...parts, partial]).isOk) {
      clear()
      run('cp', '-a', ...parts, partial)
    }
    rmSync(spare, { recursive: true, force: true })
    renameSync(partial, spare)
  }
  return { what: `keep a copy of ${folder} in ${spare}, in case an upgrade removes it`, take }
}

/** The folder that holds this Node and its global packages. */
function folderOf(node: string): string {
  const folder = dirname(node)
  return basename(folder) === 'bin' ? dirname(folder) : folder
}

/** A name of this Node without a version. The shims of Volta and asdf are none, because they need their user's settings. */
function lastingLinkTo(node: string): string | undefined {
  const searched = ['/usr/local/bin', '/usr/bin', ...(process.env['PATH'] ?? '').split(':')]
  const names = [...searched.map((folder) => join(folder, 'node')), ...namesThroughNeighbours(node)]
  const lasting = names.filter((name) => isAbsolute(name) && !VERSIONED.test(name) && !PASSING.test(name))
  return lasting.find((name) => existsSync(name) && realpathSync(name) === node)
}

/** Through links such as /opt/node, /snap/node/current, fnm's `aliases/default` and nvm's `current`. */
function namesThroughNeighbours(node: string): string[] {
  const folder = folderOf(node)
  const siblings = unlessAbsent(() => readdirSync(dirname(folder))) ?? []
  const links = ['../current', '../../../aliases/default', '../../../current', ...siblings.map((name) => `../${name}`)]
  return links.map((link) => join(folder, link, relative(folder, node)))
}
