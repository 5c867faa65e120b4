// Released builds send these texts too, so parents and owners recognise a planned stop by them. Do not reword them.

const DRAINED = 'it was drained: '
const HOST_LEAVING = 'its host is leaving '

/** The `why` of the cancel that follows an operator's drain. */
export function whyDrained(reason: string): string {
  return DRAINED + reason
}

export function isDrained(why: string): boolean {
  return why.startsWith(DRAINED)
}

/** Why a hosting root stops its actors when it leaves. It takes the reason of the root's own cancel. */
export function whyHostLeaves({ by, why }: { readonly by: string; readonly why: string }): string {
  return `${HOST_LEAVING}(${by}: ${why})`
}

/** Whether a hosting root stops an actor because it leaves. Version 0.1.0 has other words for that. */
export function isHostLeaving(why: string): boolean {
  return why.startsWith(HOST_LEAVING) || why.startsWith('its host leaves ')
}

/** Ends the text that says how a process has ended. A hosting root sends that text, and not the signal. */
export function killedBy(signal: string): string {
  return `was killed by ${signal}`
}

export function isEndedBySigterm(how: string): boolean {
  return how.endsWith('SIGTERM')
}
