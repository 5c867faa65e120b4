export function showShare(share: number | undefined): string {
  return share === undefined ? '-' : `${Math.round(share * 100)}%`
}

/** A count with its noun: `1 actor`, `2 actors`. */
export function showCount(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
