import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const RULE = `\n\n${'='.repeat(80)}\n\n`

interface Manifest {
  readonly name: string
  readonly version: string
  readonly license?: string
  readonly author?: string | { readonly name: string }
  readonly homepage?: string
}

/**
 * The notices of the packages in these folders. Many libp2p packages name Apache-2.0 without shipping its text, so that
 * text follows once, at the end.
 *
 * @throws Error when the full terms of a package are not known
 */
export function licenceNotices(folders: readonly string[]): string {
  const apache = readFileSync(new URL('./Apache-2.0.txt', import.meta.url), 'utf8')
  return ['The files in this folder contain code from these packages.', ...new Set(folders.map(notice)), apache].join(
    RULE,
  )
}

function notice(folder: string): string {
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8').trim()
  const { name, version, license = 'see below', author, homepage } = JSON.parse(read('package.json')) as Manifest
  const texts = readdirSync(folder)
    .filter((file) => /^(licen[cs]e|notice|copying)/i.test(file))
    .map(read)
  if (license.includes('Apache-2.0'))
    texts.push('Used under the Apache License 2.0, which is printed at the end of this file.')
  else if (!texts.some((text) => /warrant/i.test(text)))
    throw new Error(`${name} ships no full licence text: add its terms in scripts/bundle, or make it external`)
  const heading = [`${name} ${version} (${license})`, typeof author === 'object' ? author.name : author, homepage]
  return [heading.filter(Boolean).join('\n'), ...texts].join('\n\n')
}
