import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

/** Runs in a process of its own, because Node warns that the function is experimental. */
const STRIP = `const files = JSON.parse(fs.readFileSync(0, 'utf8'))
const { stripTypeScriptTypes } = require('node:module')
process.stdout.write(JSON.stringify(files.map((file) => stripTypeScriptTypes(fs.readFileSync(file, 'utf8')))))`

/** Returns the JavaScript of each file. Types become spaces, so every position stays. */
export function readSources(files: readonly string[]): Map<string, string> {
  const codes = files[0]!.endsWith('.ts') ? stripTypes(files) : files.map((file) => readFileSync(file, 'utf8'))
  return new Map(files.map((file, index) => [file, codes[index]!]))
}

function stripTypes(files: readonly string[]): string[] {
  const options = { input: JSON.stringify(files), encoding: 'utf8', maxBuffer: Infinity } as const
  const env = { ...process.env, NODE_OPTIONS: '' }
  return JSON.parse(execFileSync(process.execPath, ['--no-warnings', '-e', STRIP], { ...options, env })) as string[]
}
