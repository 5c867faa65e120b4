// No stranger can cause a page's warnings, so they need no rate limit.

let latest = ''

export function warnRarely(source: object, area: string, message: string): void {
  if (message !== latest) warnOften(source, area, message)
}

export function warnOften(_source: object, _area: string, message: string): void {
  latest = message
  console.warn(message)
}
