import { spawnSync } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, onTestFinished, test } from 'vitest'
import { greenroomCommand } from '../../cli/program.ts'
import { DEPLOYED_DRAIN_MS } from '../../deploy/waits.ts'
import { DNS_CACHE_MS } from '../../discovery/core/election/closed-seats.ts'
import { readSources } from './sources.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const files = globSync(
  [
    'docs/operations/{hosts,checklist,troubleshooting,deploying,rollouts}.md',
    'docs/guides/kubernetes.md',
    'docs/recipes/*',
    'examples/{deploy,kubernetes}/*',
  ],
  { cwd: root },
)
const texts = new Map(files.map((file) => [file, readFileSync(join(root, file), 'utf8')]))
const sources = readSources()

interface Use {
  readonly subcommand: string
  readonly options: readonly string[]
}

/** Each use of the command, as a line of a shell or as a list of words. */
function usesIn(text: string): Use[] {
  const words = [...text.matchAll(/\bgreenroom"?,? "?([a-z]+)\b([^\n`|)&]*)/g)]
  return words.map(([, subcommand = '', rest = '']) => ({
    subcommand,
    options: [...rest.matchAll(/(?<=[\s,"])--[a-z-]+/g)].map(([option]) => option),
  }))
}

function isThere(command: string): boolean {
  return spawnSync(command, ['--version']).error === undefined
}

describe('the recipes for real machines', () => {
  const uses = [...texts.values()].flatMap(usesIn)
  const commands = greenroomCommand().commands.filter((one) => uses.some(({ subcommand }) => subcommand === one.name()))

  test.each(commands.map((one) => [one.name(), one] as const))('use options that greenroom %s has', (name, command) => {
    const declared = [command, ...command.commands].flatMap(({ options }) => options)
    const all = uses.filter(({ subcommand }) => subcommand === name)
    const wanted = new Set(all.flatMap(({ options }) => options))
    expect([...wanted].filter((option) => !declared.some(({ long }) => long === option))).toEqual([])
  })

  test('name variables that are read', () => {
    const variables = new Set([...texts.values()].flatMap((text) => text.match(/\b(GREENROOM|XDG)_[A-Z_]+/g) ?? []))
    expect(variables).toContain('GREENROOM_JOIN')
    expect([...variables].filter((variable) => !new RegExp(`${variable}[':]`).test(sources))).toEqual([])
  })

  test.each([
    ['greenroom@.service', /^TimeoutStopSec=(\d+)$/m],
    ['compose.yaml', /stop_grace_period: (\d+)s$/m],
    ['kubernetes.yaml', /terminationGracePeriodSeconds: (\d+)$/m],
  ])('allow twice the default drain and 15 s for a stop, in %s', (file, pattern) => {
    const timeoutMs = 1_000 * Number(pattern.exec(texts.get(`examples/deploy/${file}`)!)?.[1])
    expect(timeoutMs).toBeGreaterThanOrEqual(2 * DEPLOYED_DRAIN_MS + 15_000)
  })

  test('keep an old pod of the service until DNS lists its successor, and then allow its drain and 15 s', () => {
    const manifest = texts.get('examples/kubernetes/shop.yaml')!
    const preStopMs = 1_000 * Number(/\[sleep, '(\d+)'\]/.exec(manifest)?.[1])
    const graceMs = 1_000 * Number(/terminationGracePeriodSeconds: (\d+)/.exec(manifest)?.[1])
    const drainMs = Number(/drainMs: ([\d_]+)/.exec(texts.get('examples/kubernetes/main.ts')!)?.[1]?.replace('_', ''))
    expect(preStopMs).toBeGreaterThan(DNS_CACHE_MS)
    expect(graceMs).toBeGreaterThanOrEqual(preStopMs + drainMs + 15_000)
  })

  test('have a unit that sends SIGTERM to the root alone', () => {
    expect(texts.get('examples/deploy/greenroom@.service')).toMatch(/^KillMode=mixed$/m)
  })

  test.runIf(isThere('systemd-analyze'))('have a unit that systemd takes', () => {
    const directory = mkdtempSync(join(tmpdir(), 'greenroom-unit-'))
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
    const verify = (name: string, text: string): string => {
      const file = join(directory, name)
      writeFileSync(file, text)
      const { stdout, stderr } = spawnSync('systemd-analyze', ['verify', '--man=no', file], { encoding: 'utf8' })
      // of units of the system itself it complains as well
      return `${stdout}${stderr}`
        .split('\n')
        .filter((line) => line.includes(basename(file)))
        .join('\n')
    }
    const unit = texts.get('examples/deploy/greenroom@.service')!
    expect(verify('greenroom@.service', unit)).toBe('')
    expect(verify('broken@.service', unit.replace('StateDirectoryMode=0700', 'StateDirectoryModus=0700'))).toContain(
      'Modus',
    )
  })

  test('have a unit that may ask which addresses its machine has', () => {
    const [, families = ''] =
      /^RestrictAddressFamilies=(.*)$/m.exec(texts.get('examples/deploy/greenroom@.service')!) ?? []
    expect(families.split(' ').toSorted()).toEqual(['AF_INET', 'AF_INET6', 'AF_NETLINK', 'AF_UNIX'])
  })

  test.runIf(isThere('kubectl')).each([
    ['deploy/kubernetes.yaml', ['Service', 'Service', 'StatefulSet']],
    ['kubernetes/shop.yaml', ['Deployment', 'PodDisruptionBudget', 'Service', 'Service']],
  ])('have a manifest %s that Kubernetes’ tool takes', (file, kinds) => {
    const directory = mkdtempSync(join(tmpdir(), 'greenroom-manifest-'))
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
    writeFileSync(join(directory, 'kubernetes.yaml'), texts.get(`examples/${file}`)!)
    writeFileSync(join(directory, 'kustomization.yaml'), 'resources: [kubernetes.yaml]\n')
    const { status, stdout, stderr } = spawnSync('kubectl', ['kustomize', directory], { encoding: 'utf8' })
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
    expect(stdout.match(/(?<=^kind: )\w+$/gm)?.toSorted()).toEqual(kinds)
  })
})
