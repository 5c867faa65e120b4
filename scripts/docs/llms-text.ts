// llms.txt, from the manual's index. The format is that of https://llmstxt.org.
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { projectRoot } from './source.ts'

const INDEX = 'docs/README.md'
const LINK = /\]\(([^)]+)\)/g
const PAGE_ROW = /^\| (\[.+\)) \| (.+) \|$/gm
/** An assistant that is short of room leaves out the section of this name. */
const OPTIONAL = 'Optional'

/** The paths in the result are relative to the package's folder. */
export function llmsText(): string {
  const index = readFileSync(new URL(INDEX, projectRoot), 'utf8')
  const [head = '', ...sections] = index.replaceAll(LINK, linkFromPackage).split(/^## /m)
  const summary = head.replace(/^# .*/, '').trim()
  return `${['# greenroom', `> ${summary}`, ...sections.map(listOf)].join('\n\n')}\n`
}

function linkFromPackage(_link: string, target: string): string {
  return `](${posix.join(posix.dirname(INDEX), target)})`
}

function listOf(section: string): string {
  const [title = ''] = section.split('\n')
  const items = [...section.matchAll(PAGE_ROW)].map(([, link, covers]) => `- ${link}: ${covers}`)
  return `## ${title === 'Internals' ? OPTIONAL : title}\n\n${items.join('\n')}`
}
