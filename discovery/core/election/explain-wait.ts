import { seesQuorum } from '../state/electorate.ts'
import { holderOf } from '../state/machines.ts'
import { type Roll, type Seat, seatsOf } from '../state/roll.ts'
import type { CoreState, Moment } from '../state/state.ts'
import { type Founding, isComplete, mayFound, planFounding } from './founding.ts'

const RESET = 'run: greenroom arbiter --reset'
const CHECK_ROUTES = 'they must reach each other, and be able to write their state folders. Run: greenroom doctor'
/** The names or addresses that one message lists. */
const MAX_LISTED = 8

/** Says why a root knows no arbiter, and what to do. */
export function explainWait(moment: Moment): string {
  const { state } = moment
  const { roll, hasCommittee } = state.election
  const { seat } = state
  if (seat?.turn === 0 && holderOf(state, seat.id) === undefined)
    return "no root here has this machine's votes: make the state folder writable, and give a container that does not join this one a folder of its own"
  if (hasCommittee || seesQuorum(state)) return `the electors have not agreed yet: ${CHECK_ROUTES}`
  const founding = planFounding(moment, seat?.id ?? '')
  const isMissingSeats = roll !== undefined && founding.missingSeats.length > 0
  return isMissingSeats ? explainMissing(state, roll, founding.missingSeats) : explainFounding(state, founding)
}

function explainMissing(state: CoreState, roll: Roll, missing: readonly Seat[]): string {
  const seats = seatsOf(roll)
  const names = missing.map(
    ({ name, at: [address] }) => `'${name}'${address === undefined ? '' : ` at ${show(address)}`}`,
  )
  const present = seats.filter(({ id }) => holderOf(state, id) !== undefined).length
  const count = `${present} of ${seats.length} ${seats.length === 1 ? 'elector' : 'electors'} ${present === 1 || seats.length === 1 ? 'answers' : 'answer'}`
  const [are, them, they] = missing.length === 1 ? ['is', 'it', 'it is'] : ['are', 'them', 'they are']
  const lastResort = state.quorum === undefined ? RESET : 'restart all roots with another arbiter.quorum'
  return `${count}; ${list(names)} ${are} missing. Start ${them}. If ${they} gone for good, ${lastResort}`
}

function explainFounding(state: CoreState, founding: Founding): string {
  const { quorum, election, seat } = state
  const cause = election.roll === undefined ? 'no electors are known' : 'most electors are gone'
  const { silentSeeds, lacking } = founding
  if (quorum?.electors !== undefined && silentSeeds.length > 0)
    return `all declared electors must meet once, and ${list(silentSeeds.map((name) => `'${name}'`))} did not come yet: start them`
  if (lacking > 0) return `${quorum?.size} declared electors must meet once: start ${lacking} more`
  if (isComplete(founding) && mayFound(state, seat?.id ?? ''))
    return `the founders have not agreed yet: ${CHECK_ROUTES}`
  const lastResort = quorum === undefined ? `If no other elector runs, ${RESET}` : 'Or give arbiter.quorum their names'
  if (silentSeeds.length > 0) {
    const cure = "Start one there. A root behind a forwarded port must name that address in 'announce'"
    return `${cause}, and no root of its own answers at ${list(silentSeeds.map(show))} from 'join'. ${cure}. ${lastResort}`
  }
  const why =
    election.seeds === undefined ? 'this machine belongs to a mesh with others' : "'join' does not name this machine"
  return `${cause}, and ${why}. Start or reconnect one of the other machines. ${lastResort}`
}

/** A TCP address as users write it. */
function show(address: string): string {
  return address.replace(/^\/ip6\/([^/]+)\/tcp\/(\d+)$/, '[$1]:$2').replace(/^\/\w+\/([^/]+)\/tcp\/(\d+)$/, '$1:$2')
}

function list(items: readonly string[]): string {
  const more = items.length > MAX_LISTED ? [`${items.length - MAX_LISTED} more`] : []
  const all = [...items.slice(0, MAX_LISTED), ...more]
  return all.length < 2 ? all.join('') : `${all.slice(0, -1).join(', ')} and ${all.at(-1)}`
}
