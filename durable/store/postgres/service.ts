// Reads a service file by libpq's rules, so that a replica reaches the database that psql does.
import { Fault } from './errors.ts'

/**
 * The parameters of one service, or undefined if the file lacks it. The first line with a name counts.
 *
 * @throws Fault if the section has a line that psql refuses
 */
export function parseService(text: string, service: string, file: string): Map<string, string> | undefined {
  const lines = text.split('\n').map((line) => line.trim())
  const start = lines.findIndex((line) => line.startsWith(`[${service}]`))
  if (start === -1) return undefined
  const parameters = new Map<string, string>()
  for (const [index, line] of lines.entries().drop(start + 1)) {
    if (line.startsWith('[')) break
    if (line === '' || line.startsWith('#')) continue
    const [, name, value] = /^(\w+)=(.*)$/s.exec(line) ?? []
    // The line is not shown, because it may have a password.
    if (name === undefined || name === 'service')
      throw new Fault(
        `line ${index + 1} of ${file} is not valid`,
        'write NAME=VALUE with no space before the =, and name no other service',
      )
    if (!parameters.has(name)) parameters.set(name, value!)
  }
  return parameters
}
