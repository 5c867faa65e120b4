// Builds what `cli/index.ts` tries before it loads the library, which takes most of a start:
//
// - The version and the help are recorded. Only their lines are wrapped at run time, by commander's own code. Merely
//   declaring all subcommands would take half as long as Node's start.
// - Completion, contexts, and help after further arguments run in a light copy of the command.
import { appendFileSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'rolldown'
import { lazyBuiltins } from './lazy-builtins.ts'
import { LIGHT_SUBCOMMANDS, writeLightCommand } from './light-command.ts'
import { recordHelp } from './record-help.ts'

/** @param dist the folder of the compiled modules @param to a folder that lies two below it */
export async function writeQuickAnswers(dist: string, to: string): Promise<void> {
  const sources = realpathSync(dist)
  const copied = (await writeLightCommand(sources, to)).toSorted()
  writeFileSync(join(to, 'help.json'), JSON.stringify(await recordHelp(sources)))
  const texts = copied.map((file) => readFileSync(file, 'utf8'))
  writeFileSync(join(to, 'copied.txt'), texts.join(''))
  const lengths = copied.map((file, at) => [relative(sources, file).replaceAll('\\', '/'), texts[at]!.length])
  await writeHelpClass(join(to, 'index.mjs'))
  appendFileSync(join(to, 'index.mjs'), entryCode(lengths))
}

async function writeHelpClass(file: string): Promise<void> {
  const input = fileURLToPath(new URL('lib/help.js', import.meta.resolve('commander')))
  await build({ input, platform: 'node', plugins: [lazyBuiltins()], output: { file, minify: false, comments: false } })
}

/** @param lengths the path and length of each module in `copied.txt` */
function entryCode(lengths: readonly unknown[]): string {
  return `
const { existsSync, readFileSync } = process.getBuiltinModule('node:fs')
const read = (path) => readFileSync(import.meta.dirname + '/' + path, 'utf8')

export async function answer(args) {
  const { pages, asked } = JSON.parse(read('help.json'))
  const page = pages[asked[JSON.stringify(args)]]
  const isLight = ${JSON.stringify(LIGHT_SUBCOMMANDS)}.includes(args[0]) || args.includes('--help') || args.includes('-h')
  if ((page === undefined && !isLight) || isPatched()) return undefined
  return page === undefined ? await (await import('./light.mjs')).answer(args) : print(page)
}

// It compares the texts, because a checksum would load node:zlib. A missing file is no patch, as in the loader.
function isPatched() {
  const copies = read('copied.txt')
  let end = 0
  return ${JSON.stringify(lengths)}.some(([path, length]) => {
    end += length
    return existsSync(import.meta.dirname + '/../../' + path) && read('../../' + path) !== copies.slice(end - length, end)
  })
}

function print({ stream, exitCode, parts }) {
  const output = process[stream]
  const help = new Help()
  help.prepareContext({ helpWidth: output.isTTY ? output.columns : undefined })
  const wrap = ([method, ...args]) => help[method](...args, method === 'boxWrap' ? help.helpWidth : help)
  // The reader may exit at any time, as head does.
  output.on('error', () => {})
  output.write(parts.map((part) => (typeof part === 'string' ? part : wrap(part))).join(''))
  return exitCode
}
`
}
