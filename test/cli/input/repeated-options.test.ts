import type { CommandUnknownOpts, Option } from 'commander'
import { expect, test } from 'vitest'
import { upArguments } from '../../../cli/commands/up-flags.ts'
import { flagsIn, hostUnitText } from '../../../cli/install/units.ts'
import { greenroomCommand } from '../../../cli/program.ts'
import { greenroomInProcess } from '../support/greenroom.ts'

const PAIRS = [
  ['tag=a', 'tag=b'],
  ['2s', '3s'],
  ['2h', '3h'],
  ['2', '3'],
]

function commandsUnder(command: CommandUnknownOpts): CommandUnknownOpts[] {
  return command.commands.flatMap((one) => [one, ...commandsUnder(one)])
}

function newCommands(): CommandUnknownOpts[] {
  return commandsUnder(greenroomCommand(undefined, () => {}))
}

function parse(name: string, ...args: string[]): object {
  const command = newCommands().find((one) => one.name() === name)!
  command.parseOptions(args)
  return command.opts()
}

/** Gives an option once more, and returns its value or the error. */
function give(command: CommandUnknownOpts, option: Option, text: string): unknown {
  try {
    command.parseOptions([`${option.long}=${text}`])
    return command.getOptionValue(option.attributeName())
  } catch (error) {
    return error
  }
}

test('in every command, a repeated option adds up, or is refused unless its value is the same', () => {
  const all = newCommands().flatMap((command) => command.options.map((option) => ({ command, option })))
  const withValues = all.filter(({ option }) => option.required || option.optional)
  const faulty = withValues.filter(({ command, option }) => {
    const pairs = option.argChoices === undefined ? PAIRS : [option.argChoices]
    const [first, second] = pairs.find(([text]) => !(give(command, option, text!) instanceof Error))!
    const same = give(command, option, first!)
    if (same instanceof Error) return true
    const before = JSON.stringify(same).slice(0, -1)
    const other = give(command, option, second!)
    if (other instanceof Error) return !other.message.includes('given twice')
    return !JSON.stringify(other).startsWith(`${before},`)
  })
  expect(withValues.length).toBeGreaterThan(200)
  expect(faulty.map(({ command, option }) => `${command.name()} ${option.long}`)).toEqual([])
})

test('an option and its negation are refused together, unless a list begins anew', () => {
  expect(() => parse('deploy', '--port', '80', '--no-port')).toThrow('--no-port')
  expect(() => parse('deploy', '--domain', 'a.example', '--no-domain')).toThrow('--no-domain')
  expect(parse('deploy', '--no-domain', '--domain', 'a.example', '--json', '--json')).toMatchObject({
    domain: ['a.example'],
  })
  expect(parse('deploy', '--trial', '60s', '--trial', '1m')).toMatchObject({ trial: 60_000 })
})

test('the refusal is a usage error, which shows no value', async () => {
  const { code, stderr } = await greenroomInProcess('entities', 'erase', 'cart', '--key', 'ada', '--key=bob', '--json')
  expect([code, stderr]).toEqual([2, expect.stringMatching(/WRONG_USAGE.*--key/)])
  expect(stderr).not.toMatch(/ada|bob/)
})

test("'up' takes the flags that 'install' writes into a unit", () => {
  const lists = ['--tag', '--listen', '--announce', '--gateway', '--gateway-announce'].flatMap((flag) => [
    flag,
    'a:1,b:2',
  ])
  const options = parse(
    'install',
    '-m',
    'shop',
    '--port',
    '5',
    '--allow-spawn',
    '--allow-code',
    '--no-history',
    ...lists,
  )
  const unit = hostUnitText({ mesh: 'shop', program: ['node', 'greenroom'], flags: upArguments(options as never) })
  expect(parse('up', '--mesh', 'shop', ...flagsIn(unit, 'shop')!)).toEqual(options)
})
