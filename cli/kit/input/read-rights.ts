import { unquote } from '../../../node/input/unquote.ts'
import { parseRights, type Right } from '../../../rpc/access/rights.ts'

/**
 * Reads rights from the command line, where every comma outside double quotes continues a list.
 *
 * @throws InvalidArgument
 */
export function readRights(words: readonly string[], name: string): Right[] {
  const text = words.map(unquote).join('\n')
  return parseRights(
    text.replaceAll(/"[^"]*"|,/g, (found) => (found === ',' ? ', ' : found)),
    name,
  )
}
