import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { InstallReport } from '../../../cli/commands/install.ts'
import { hasSystemd } from '../../../cli/install/system.ts'
import { flagsIn, hostUnitText, proxyUnitText } from '../../../cli/install/units.ts'
import { readProjectFile } from '../../docs/sources.ts'
import { hasTools } from '../../support/tool.ts'
import { greenroomProcess } from '../support/greenroom.ts'

const FLAGS = [
  '--allow-code',
  '--name',
  'it\'s "50%" of $HOME\\\nExecStartPre=/bin/false',
  '--tag',
  '%i',
  '--tag',
  'é;',
]
const SERVICE = { mesh: 'studio', program: ['/bin/sh', '/usr/lib/my packages/greenroom'], flags: FLAGS }

test('any flags are one line of the unit, and are read back as they were', () => {
  const unit = hostUnitText(SERVICE)
  expect(unit.match(/^Exec\w+/gm)).toEqual(['ExecStart'])
  expect(flagsIn(unit, 'studio')).toEqual(FLAGS)
})

test('the flags of the example unit are read, and those of a drop-in come first', () => {
  const example = readProjectFile('examples/deploy/greenroom@.service')
  expect(flagsIn(example, 'studio')).toEqual(['--port', '4001', '--allow-code', '--tag', 'web'])
  const dropIn = "[Service]\nExecStart=\nExecStart=greenroom up --mesh=%i --join secret \\\n --name 'a %i'\n"
  expect(flagsIn(example + dropIn, 'studio')).toEqual(['--name', 'a studio'])
})

test.runIf(hasTools('systemd-analyze'))('systemd takes both units', () => {
  const folder = mkdtempSync(join(tmpdir(), 'greenroom-units-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const files = Object.entries({ host: hostUnitText, proxy: proxyUnitText }).map(([name, textOf]) => {
    const file = join(folder, `greenroom-${name}.service`)
    writeFileSync(file, textOf(SERVICE))
    return file
  })
  const { stderr } = spawnSync('systemd-analyze', ['verify', '--man=no', ...files], { encoding: 'utf8' })
  expect(stderr.split('\n').filter((line) => line.includes('greenroom'))).toEqual([])
})

test('a dry run has the unit with the given flags, and changes nothing', async () => {
  const rest = ['--profile', 'lan', '--port', '0']
  const flags = ['--tag', 'web,"a,b"', '--allow-code', '--allow-spawn', relative('.', '/usr/lib'), ...rest]
  const { code, stdout } = await greenroomProcess('install', '--mesh', 'dry-run', ...flags, '--dry-run', '--json')
  const { steps } = JSON.parse(stdout) as InstallReport
  const unit = steps.find(({ what }) => what.endsWith('greenroom@dry-run.service'))!.text!
  const expected = ['--tag', 'web', '--tag', '"a,b"', '--allow-code', '--allow-spawn', '/usr/lib']
  expect([code, flagsIn(unit, 'dry-run')]).toEqual([0, ['--port', '0', ...expected, '--profile', 'lan']])
  expect(existsSync('/etc/greenroom/dry-run.env')).toBe(false)
})

test('without root or systemd, it refuses', async ({ skip }) => {
  if (hasSystemd() && process.getuid?.() === 0) skip('it would install a host on this machine')
  const { code, stderr } = await greenroomProcess('install', '--mesh', 'refused', '--json')
  expect([code, JSON.parse(stderr)]).toMatchObject([1, { error: { code: 'NOT_INSTALLED' } }])
  expect(existsSync('/etc/greenroom/refused.env')).toBe(false)
})
