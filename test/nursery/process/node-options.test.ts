import { afterEach, expect, test } from 'vitest'
import { nodeOptions, useLimits } from '../../../nursery/process/node-options.ts'

const own = [...process.execArgv]
afterEach(() => {
  process.execArgv.splice(0, Infinity, ...own)
  useLimits({})
})

test.each([
  [
    'what a process loads and how it warns',
    '-r fs -C dev --no-warnings --title play',
    '-r fs -C dev --no-warnings --title play',
  ],
  ['no entry', '--input-type module --no-warnings -e 1+1', '--no-warnings'],
  ['no debugger', '--inspect-port 0 --inspect --no-warnings', '--no-warnings'],
  ['no tests', '--test-reporter spec --test-name-pattern=foo --no-warnings', '--no-warnings'],
  ['no bundle, which children load by themselves', '--import greenroom/bundled --import ./sdk.js', '--import ./sdk.js'],
])('a child inherits %s', (_, given, inherited) => {
  process.execArgv.splice(0, Infinity, ...given.split(' '))
  expect(nodeOptions('child', {}).join(' ')).toBe(inherited)
})

test('a child inherits the heap that the user has given, and not the limit of its parent', () => {
  process.execArgv.splice(0, Infinity, '--max-old-space-size=200')
  expect(nodeOptions('child', { memoryMb: 100 })).toEqual(['--max-old-space-size=200', '--max-old-space-size=100'])
  process.execArgv.push('--max-old-space-size=200')
  useLimits({ memoryMb: 200 })
  expect(nodeOptions('child', {})).toEqual(['--max-old-space-size=200'])
})
