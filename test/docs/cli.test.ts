import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { greenroomCommand } from '../../cli/program.ts'
import { EXAMPLES } from '../../scripts/docs/command-examples.ts'

const page = readFileSync(new URL('../../docs/reference/cli.md', import.meta.url), 'utf8')
const commands = greenroomCommand().commands.filter((one) => one.name() !== 'help')
/** The section of one subcommand. */
const sectionOf = (name: string): string =>
  page.split(/^(?=## greenroom )/m).find((section) => section.startsWith(`## greenroom ${name}\n`)) ?? ''

test('docs/reference/cli.md shows an example of every subcommand that the docs script runs', () => {
  const names = EXAMPLES.map((line) => line.split(' ')[0]!)
  expect(names.filter((name) => !sectionOf(name).includes('```console\n$ greenroom '))).toEqual([])
})

test('every subcommand answers in JSON, and has help with examples', () => {
  const leaves = commands.flatMap((one) => (one.commands.length === 0 ? [one] : one.commands))
  const speechless = ['help', 'watch', 'demo', 'completion']
  for (const one of leaves.filter((leaf) => leaf.name() !== 'help')) {
    const written: string[] = []
    one.configureOutput({ writeOut: (text) => written.push(text) }).outputHelp()
    const help = written.join('')
    expect(help).toMatch(/\nExamples:\n {2}\S/)
    expect(help.includes('--json') || speechless.includes(one.name())).toBe(true)
  }
})
