import type { Gap, MeshEvent } from '../../../observe.ts'
import { labelsOf, showMs, showRef, visible } from './text.ts'

/** Describes an event, without its time. Control characters are escaped. */
export function showEvent(event: MeshEvent): string {
  switch (event.type) {
    case 'lagged':
    case 'silent':
      return showGap(event)
    case 'up':
      return `${showRef(event.actor)} is up`
    case 'updated':
      return `${showRef(event.actor)} has changed its record: ${visible([...labelsOf(event.actor), ...event.actor.modules].join(' '))}`
    case 'down':
      return `${showRef(event.actor)} is gone: ${GONE[event.why]}${event.by === undefined ? '' : `, says ${showRef(event.by)}`}`
    case 'joined':
      return event.alone
        ? `${showRef(event.seenBy)} is alone in the mesh`
        : `${showRef(event.seenBy)} has joined the mesh`
    case 'arbiter':
      if (event.actor === undefined) return `there is no arbiter; the term is ${event.term}`
      return `${showRef(event.actor)} is the arbiter in term ${event.term}`
    case 'stands':
      return `${showRef(event.seenBy)} asks for votes in term ${event.term}`
    case 'electorate':
      return `votes are not counted: ${ELECTORATE[event.problem] ?? `${visible(event.problem)}:`} ${visible(event.names.join(', '))}`
    case 'suspected':
      return `${showRef(event.peer)} is suspected to be dead by ${showRef(event.by)}`
    case 'refuted':
      return `${showRef(event.peer)} has refuted a suspicion`
    case 'accused':
      return `${showRef(event.seenBy)} was taken for dead by ${showRef(event.by)}, and has refuted it`
    case 'claimed':
      return `${showRef(event.seenBy)} holds the name ${visible(event.name)}, token ${event.term}.${event.serial}`
    case 'claimLost':
      return `${showRef(event.seenBy)} has lost the name ${visible(event.name)}: ${event.why}${event.holder === undefined ? '' : `, ${showRef(event.holder)} has it`}`
    case 'linkUp':
      return `${showRef(event.seenBy)} and ${showRef(event.peer)} are neighbours`
    case 'linkDown':
      return `${showRef(event.seenBy)} and ${showRef(event.peer)} are no longer neighbours`
    case 'breach':
      return `${showRef(event.peer)} broke the protocol: ${visible(event.why)}`
    case 'banned':
      return `${showRef(event.by)} bans ${showRef(event.peer)}${event.why === '' ? '' : `: ${visible(event.why)}`}`
    case 'unbanned':
      return `${showRef(event.by)} lets ${showRef(event.peer)} back in${event.why === '' ? '' : `: ${visible(event.why)}`}`
    case 'rotated':
      return `${showRef(event.by)} has changed the secret of the mesh, which is number ${event.epoch} now`
    case 'seedLost':
      return `${showRef(event.peer)}, an address to join by, was given up: ${event.outcome}`
    case 'conflict':
      return `another process has the identity of ${showRef(event.seenBy)}`
    case 'spawned':
      return `${showRef(event.actor)} has started ${showRef(event.child)}${event.pid === undefined ? '' : `, process ${event.pid}`}${event.restarts === 0 ? '' : ` again, ${event.restarts === 1 ? 'once' : `${event.restarts} times`} so far`}`
    case 'restarting':
      return `${showRef(event.actor)} starts ${showRef(event.child)} again${event.delayMs > 0 ? ` in ${showMs(event.delayMs)}` : ''}: ${visible(event.why)}`
    case 'forced':
      return `${showRef(event.actor)} ends ${showRef(event.child)} by ${event.signal}: ${visible(event.why)}`
    case 'ended':
      return `${event.kind === 'task' ? `task ${visible(event.child.name)} of ${showRef(event.actor)}` : showRef(event.child)} ${ENDED[event.outcome]}${event.why === undefined ? '' : `: ${visible(event.why)}`}`
    case 'act':
      return `${showRef(event.by)}${event.by.observer ? ', an observer,' : ''} ${ACTS[event.act] ?? `uses ${visible(event.act)} on`} ${showRef(event.target)}${event.what === undefined ? '' : `: ${visible(event.what)}`}${event.why === undefined ? '' : `, because: ${visible(event.why)}`}`
    default:
      return visible(JSON.stringify(event))
  }
}

/** Describes a gap in a followed log or event stream. */
export function showGap(gap: Gap): string {
  if (gap.type === 'silent') return `no answer from ${showRef(gap.actor)}: ${visible(gap.why)}`
  return `${gap.missed} items are missing${gap.actor === undefined ? '' : ` of ${showRef(gap.actor)}`}: they came too fast`
}

const GONE = {
  left: 'it left',
  dead: 'it is dead',
  subtree: 'an actor above it is gone',
  restarted: 'it has restarted',
} as const
const ENDED = { done: 'was done', cancelled: 'was cancelled', failed: 'failed' } as const
const ACTS = {
  cancel: 'cancels',
  drain: 'drains',
  kill: 'kills',
  call: 'calls',
  debug: 'debugs',
  logLevel: 'sets the log level of',
  fault: 'injects a fault into',
} as const
const ELECTORATE = {
  differs: 'another electorate is declared by',
  doubled: 'several have the name',
  incomplete: 'electors are missing:',
} as const
