import type { ActorRef } from '../../../index.ts'
import type { HistoryEntry, HistoryGap } from '../../../observe.ts'
import { shortVersion } from '../../../features/code/format/manifest.ts'
import { showBytes, showMs, showRef, showTime, visible } from './text.ts'

/** The entry types that this release writes. */
export const ENTRY_TYPES: readonly string[] = [
  'started',
  'spawned',
  'cancel',
  'stopping',
  'forced',
  'lost',
  'ended',
  'restarting',
  'error',
  'act',
  'up',
  'down',
  'suspected',
  'refuted',
  'accused',
  'conflict',
  'stands',
  'arbiter',
  'claimed',
  'claimLost',
  'granted',
  'revoked',
  'refused',
  'guest',
  'banned',
  'unbanned',
  'rotated',
  'code',
  'deployed',
  'undeployed',
  'reverted',
  'custom',
  'gap',
]

const OUTCOMES = new Map([
  ['done', 'was done'],
  ['cancelled', 'was cancelled'],
])
const GONE = new Map([
  ['left', 'has left'],
  ['dead', 'was declared dead'],
  ['restarted', 'was restarted'],
])
const ACTS = new Map([
  ['cancel', 'cancelled'],
  ['drain', 'drained'],
  ['kill', 'killed'],
  ['call', 'called'],
  ['logLevel', 'set the log level of'],
  ['fault', 'injected a fault into'],
])

/** One line for an entry, with its time and host. Control characters are escaped. */
export function showEntry(entry: HistoryEntry): string {
  return `${showTime(entry.at)} ${visible(entry.host)}  ${describeEntry(entry)}`
}

export function describeEntry(entry: HistoryEntry): string {
  const place = entry.type === 'error' && entry.cause === undefined ? entry.data?.['place'] : undefined
  // `greenroom why` prints the stack or the last output that follows.
  const reason = entry.type === 'reverted' ? entry.why?.split('\n')[0] : entry.why
  const why = reason ? `: ${visible(reason)}` : ''
  return `${summaryOf(entry)}${why}${typeof place === 'string' ? ` (${visible(place)})` : ''}`
}

export function showHistoryGap({ host, why }: HistoryGap): string {
  return visible(host === '' ? why : `${host}: ${why}`)
}

function summaryOf(entry: HistoryEntry): string {
  const [actor, subject, by] = [entry.actor, entry.subject, entry.by].map(showActor)
  const what = visible(entry.what ?? '')
  const detail = (name: string): string => visible(JSON.stringify(entry.data?.[name]) ?? 'unknown')
  const data = entry.data === undefined ? '' : ` ${visible(JSON.stringify(entry.data))}`
  const version = (name: string): string => `version ${shortVersion(detail(name).replace('"', ''))}`
  const has = (name: string): boolean => entry.data?.[name] !== undefined
  const replacing = has('previous') ? `, replacing ${version('previous')}` : ''
  switch (entry.type) {
    case 'started':
      return `${subject} started, process ${detail('pid')}`
    case 'spawned':
      return `${actor} started ${subject}, process ${detail('pid')}${has('code') ? `, code ${version('code')}` : ''}`
    case 'cancel':
      return `${actor} asked ${subject} to stop`
    case 'stopping':
      return `${subject} began to stop`
    case 'forced':
      return `${actor} sent ${what} to ${subject}`
    case 'lost':
      return `${actor} lost ${subject}`
    case 'ended':
      return `${subject} ${OUTCOMES.get(what) ?? what}`
    case 'restarting':
      return `${actor} restarts ${subject} in ${showMs(Number(detail('delayMs')))}`
    case 'error':
      return `${subject} raised an error`
    case 'act':
      if (entry.act === 'exec') return `${by} ran a command in ${subject} on ${actor} (${what})`
      if (entry.act === 'restart') return `${by} restarted ${subject} on ${actor}`
      return `${by} ${ACTS.get(entry.act ?? '') ?? `used ${visible(entry.act ?? '')} on`} ${subject}${what && ` (${what})`}`
    case 'up':
      return `${actor} saw that ${subject} is up`
    case 'down':
      return `${actor} saw that ${subject} ${GONE.get(what) ?? 'is gone'}`
    case 'suspected':
      return `${actor} saw that ${by} suspects ${subject}`
    case 'refuted':
      return `${actor} saw that ${subject} refuted a suspicion`
    case 'accused':
      return `${actor} refuted a suspicion by ${by}`
    case 'stands':
      return `${actor} asked for votes in term ${detail('term')}`
    case 'arbiter':
      return `${actor} saw that ${subject} is the arbiter in term ${detail('term')}`
    case 'claimed':
      return `${actor} claimed the name ${what}, token ${detail('term')}.${detail('serial')}`
    case 'claimLost':
      return `${actor} no longer holds the name ${what}`
    case 'banned':
    case 'unbanned':
      return `${by} ${entry.type} ${subject}`
    case 'granted':
    case 'revoked':
      return `${by} ${entry.type} ${what} for ${entry.subject === undefined ? 'guests' : subject}, grant ${detail('id')}`
    case 'refused':
      return `${actor} refused a request of ${subject}${what && `, which lacks the right ${what}`}`
    case 'rotated':
      return `${by} rotated the mesh secret`
    case 'guest':
      return `${by} ${what === 'connected' ? what : `used ${what} on ${subject}`}, invitation ${detail('id')}`
    case 'code':
      return `${by} sent code ${version('version')} to ${actor}, ${showBytes(Number(detail('bytes')))}`
    case 'deployed':
      // Only a host's own change has a reason.
      if (entry.why) return `${actor} started ${subject} in ${version('version')}${replacing}`
      return `${by} ${has('rollback') ? `rolled ${subject} back to` : `deployed ${subject} in`} ${version('version')} on ${actor}${replacing}`
    case 'undeployed':
      return entry.why ? `${actor} stopped ${subject}` : `${by} undeployed ${subject} from ${actor}`
    case 'reverted':
      if (has('version')) return `${actor} reverted ${subject} to ${version('version')}`
      return `${actor} stopped ${subject}, with no release to revert to`
    case 'conflict':
      return `another process has the identity of ${actor}`
    case 'gap':
      return `gap of ${entry.data?.['count'] === undefined ? 'unknown size' : `size ${detail('count')}`}`
    case 'custom':
      return `${actor} recorded ${what}${data}`
    default:
      return `${actor} recorded ${visible(entry.type)}${what && ` ${what}`}${data}`
  }
}

/** Tasks, and actors that never started, have no id. */
export function showActor(actor: ActorRef | undefined): string {
  if (actor === undefined) return 'nobody'
  return actor.id === '' ? visible(actor.name) : showRef(actor)
}
