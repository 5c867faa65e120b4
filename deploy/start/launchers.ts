// Commands that run the server as a child process, which cannot get the shared port.
import { join, posix } from 'node:path'
import { parseObject } from '../../features/code/scan/resolver.ts'
import { PACKAGE_MANAGERS } from './package-managers.ts'
import { readText, setting } from './project-files.ts'
import { quote, takeValue, type Word, wordOf } from './split-script.ts'

const LAUNCHERS = new Set([
  ...PACKAGE_MANAGERS,
  ...'nest tsx babel-node nodemon ts-node-dev tsnd pm2 pm2-runtime forever'.split(' '),
  ...'concurrently npm-run-all run-p run-s turbo nx lerna'.split(' '),
  ...'dotenv dotenvx env-cmd cross-env-shell doppler time sudo'.split(' '),
])

export function isLauncher(program: string, args: readonly string[]): boolean {
  if (program === 'next') return args[0] !== 'start'
  if (program === 'node') return args.some((arg) => /^--watch(-path|$)/.test(arg))
  if (program === 'fastify') return args.includes('-w') || args.includes('--watch')
  return LAUNCHERS.has(program)
}

/** Node does not start without its `--env-file`. That file stays behind, and the deployment's variables replace it. */
export function withOptionalEnvFiles(words: readonly Word[]): Word[] {
  const entry = words.findIndex(
    ({ text }, at) => at > 0 && !text.startsWith('-') && !/^-[^=]+$/.test(words[at - 1]!.text),
  )
  const isOfNode = (at: number): boolean => entry < 0 || at < entry
  return words.map((word, at) =>
    isOfNode(at) ? wordOf(word.source.replace(/^--env-file(?==|$)/, '$&-if-exists')) : word,
  )
}

/** A script that does what `tsx` does with these arguments, in one process. Undefined if there is none. */
export function withoutTsx(args: readonly Word[]): string | undefined {
  if (args[0]?.text === 'watch') return undefined
  const rest = [...args]
  const variables: string[] = []
  const kept: string[] = []
  while (rest.length > 0 && !/^[^-].*\.[cm]?[jt]sx?$/.test(rest[0]!.text)) {
    const word = rest.shift()!
    if (word.text === '--no-cache') variables.push('TSX_DISABLE_CACHE=1')
    else if (/^--tsconfig(=|$)/.test(word.text))
      variables.push(`TSX_TSCONFIG_PATH=${takeValue(word, rest)?.source ?? ''}`)
    else if (/^(-[ep]|--eval|--print)$/.test(word.text)) return undefined
    else kept.push(word.source)
  }
  return [...variables, 'node --import tsx', ...kept, ...rest.map(({ source }) => source)].join(' ')
}

/** A script that builds and runs as `nest start` does. Undefined if only Nest can follow these arguments. */
export function withoutNest([verb, ...rest]: readonly Word[], folder: string): string | undefined {
  const config = parseObject(readText(join(folder, 'nest-cli.json'))) ?? {}
  if (verb?.text !== 'start' || config['exec'] !== undefined) return undefined
  const build = ['nest build']
  const node = ['node --enable-source-maps']
  while (rest.length > 0) {
    const flag = rest.shift()!
    if (flag.text === '--') break
    const value = takeValue(flag, rest)?.source ?? ''
    if (/^--env-file(=|$)/.test(flag.text)) node.push(`--env-file-if-exists=${value}`)
    else if (/^(-b|--builder)(=|$)/.test(flag.text)) build.push(`--builder ${value}`)
    else return undefined
  }
  return [...build, '&&', ...node, nestEntry(config, folder), ...rest.map(({ source }) => source)].join(' ')
}

/** The compiler's output has one of two layouts. The shell looks after the build, as Nest does. */
function nestEntry(config: Readonly<Record<string, unknown>>, folder: string): string {
  const outDir = outDirOf(setting(config['compilerOptions'], 'tsConfigPath') ?? 'tsconfig.build.json', folder)
  const file = `${setting(config, 'entryFile') ?? 'main'}.js`
  const nested = quote(posix.join(outDir, setting(config, 'sourceRoot') ?? 'src', file))
  return `"$(test -f ${nested} && echo ${nested} || echo ${quote(posix.join(outDir, file))})"`
}

function outDirOf(tsconfig: string, folder: string): string {
  for (const file of [tsconfig, 'tsconfig.json']) {
    // These files have comments, so they are not JSON.
    const text = readText(join(folder, file)).replaceAll(/^\s*(\/\/.*|\/\*[^]*?\*\/)/gm, '')
    const outDir = /"outDir"\s*:\s*"([^"]+)"/.exec(text)?.[1]
    if (outDir !== undefined) return posix.join(posix.dirname(file), outDir)
  }
  return 'dist'
}
