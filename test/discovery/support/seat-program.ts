import { createInterface } from 'node:readline'
import { openSeatFile, type SeatFile } from '../../../discovery/shell/seat-file.ts'

// Opens a seat, and then obeys the lines `<label> take <from>`, `<label> write <term>` and `<label> held`.
// Each answer is a line with the label and JSON. The arguments are its peer id and the folders.
const [, , peerId = '', ...folders] = process.argv

const opened = await openSeatFile(folders, peerId)
if (opened === 'memory') throw new Error('no folder can be written')
console.log('opened', JSON.stringify(opened.found))

for await (const line of createInterface({ input: process.stdin })) {
  const [label, verb, argument = ''] = line.split(' ')
  console.log(label, JSON.stringify(await obey(opened, verb, argument)))
}

async function obey(seat: SeatFile, verb: string | undefined, argument: string): Promise<unknown> {
  if (verb === 'take') return await seat.take(argument)
  if (verb === 'held') return seat.isHeld()
  const [outcome] = await Promise.allSettled([seat.write({ ...seat.found.stored, term: Number(argument) })])
  return outcome.status
}
