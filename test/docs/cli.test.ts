import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { greenroomCommand } from '../../cli/program.ts'
import { EXAMPLES } from '../../scripts/docs/command-examples.ts'

const page = readFileSync(new URL('../../docs/reference/cli.md', import.meta.url), 'utf8')
const commands = greenroomCommand().commands.filter((one) => one.name() !== 'help')
/** The section of one subcommand. */
const sectionOf = (name: string): string =>
  page.split(/^(?=## greenroom )/m).find((section) => section.startsWith(`## greenroom ${name}\n`)) ?? ''

const HIDDEN = ['--mesh', '--context', '--json']

describe('docs/reference/cli.md', () => {
  test.each(commands.map((one) => [one.name(), one] as const))('has a section on %s, with its options', (name, one) => {
    const section = sectionOf(name)
    const options = one.options.map(({ long }) => long ?? '').filter((long) => !HIDDEN.includes(long))
    const parts = one.commands.map((part) => part.name()).filter((part) => part !== 'help')
    const wanted = [`greenroom ${name}`, ...options, ...parts.map((part) => `greenroom ${name} ${part}`)]
    expect(wanted.filter((text) => !section.includes(text))).toEqual([])
  })

  test('shows an example of every subcommand that the docs script runs', () => {
    const names = EXAMPLES.map((line) => line.split(' ')[0]!)
    expect(names.filter((name) => !sectionOf(name).includes('```console\n$ greenroom '))).toEqual([])
  })

  test('lists exactly the subcommands that exist', () => {
    const shown = [...page.matchAll(/^## greenroom (\w+)$/gm)].map(([, name]) => name ?? '')
    expect(shown.toSorted()).toEqual(commands.map((one) => one.name()).toSorted())
  })
})

test('every subcommand answers in JSON, and has help with examples', () => {
  const leaves = commands.flatMap((one) => (one.commands.length === 0 ? [one] : one.commands))
  const speechless = ['help', 'watch', 'completion']
  for (const one of leaves.filter((leaf) => leaf.name() !== 'help')) {
    let help = ''
    one.configureOutput({ writeOut: (text) => void (help += text) }).outputHelp()
    expect(help).toMatch(/\nExamples:\n {2}\S/)
    expect(help.includes('--json') || speechless.includes(one.name())).toBe(true)
  }
})
