// Released builds send these reasons too, so parents and owners recognise a planned stop by them. Do not reword them.

/** Begins the reason of the cancel that follows an operator's drain. */
export const DRAINED = 'it was drained: '
/** Begins the reason why a hosting root stops its actors when it leaves. Released builds recognise these words. */
export const HOST_LEAVING = 'its host is leaving '

/** Whether a hosting root stops an actor because it leaves. Version 0.1.0 has other words for that. */
export function isHostLeaving(why: string): boolean {
  return why.startsWith(HOST_LEAVING) || why.startsWith('its host leaves ')
}
