import type { Stop } from '../protocol.ts'

interface CommandInfo {
  readonly short?: string
  readonly argument?: string
  /** The only kind of stop at which it works. */
  readonly at?: Stop['kind']
  readonly help: string
}

const COMMANDS = {
  continue: { short: 'c', help: 'goes on; an error reaches the caller' },
  retry: { at: 'error', help: 'runs the failed call again, side effects included' },
  answer: { argument: 'VALUE', at: 'error', help: 'returns this value to the caller' },
  throw: { at: 'error', help: 'lets the error reach the caller' },
  step: { short: 's', at: 'pause', help: 'runs one statement, and enters calls' },
  next: { short: 'n', at: 'pause', help: 'runs one statement' },
  out: { short: 'o', at: 'pause', help: 'runs until this function returns' },
  pause: { help: 'pauses the whole actor at its next statement' },
  up: { short: 'u', help: 'selects the calling frame' },
  down: { short: 'd', help: 'selects the called frame' },
  where: { short: 'w', help: 'prints the stack, across actors' },
  list: { short: 'l', help: 'prints more source' },
  locals: { help: "prints the frame's variables" },
  sticky: { help: 'turns the full-screen source view on or off' },
  print: { short: 'p', argument: 'CODE', help: 'evaluates code, even if it is named like a command' },
  skip: { help: 'lets the next waiting stop go first' },
  quit: { short: 'q', help: 'leaves the debugger; everything goes on' },
  help: { short: 'h', help: 'prints this list' },
} as const satisfies Record<string, CommandInfo>

type CommandName = keyof typeof COMMANDS
const TABLE = Object.entries(COMMANDS) as [CommandName, CommandInfo][]

export const COMMAND_NAMES: readonly string[] = Object.keys(COMMANDS)

export const HELP: readonly string[] = [
  ...TABLE.map(
    ([name, { short, argument = '', help }]) =>
      ` ${`${short === undefined ? '  ' : `${short},`} ${name} ${argument}`.padEnd(17)}${help}`,
  ),
  ' Anything else is JavaScript. A failed call also has $error and $args.',
]

/** Reads a line as a command. Other text, such as `n + 1`, is code to print. @throws Error if the command does not apply */
export function parseCommand(line: string, kind: Stop['kind']): { readonly name: CommandName; readonly code: string } {
  const [, word, code = ''] = /^(\S+)\s*(.*)$/s.exec(line) ?? []
  const [name, info] = TABLE.find(([long, { short }]) => word === long || word === short) ?? []
  const isOperand = /^([=*%<>&|?]|!=|[-+/][\s=])/.test(code)
  if (name === undefined || info === undefined || (code !== '' && (info.argument === undefined || isOperand)))
    return { name: 'print', code: line }
  if (info.at !== undefined && info.at !== kind)
    throw new Error(
      `'${name}' works only ${info.at === 'error' ? 'after an error' : "after 'debugger' or 'pause'"}; 'p ${word}' prints a variable`,
    )
  if (info.argument !== undefined && code === '') throw new Error(`type '${name} ${info.argument}'`)
  return { name, code }
}
