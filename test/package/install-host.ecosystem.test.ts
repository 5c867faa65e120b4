// `greenroom install` on one machine with a real systemd.
import { parseEnv } from 'node:util'
import { expect, test } from 'vitest'
import type { InstallReport } from '../../cli/commands/install.ts'
import { AMBIGUOUS_FILES, PLAIN_FILES } from '../cli/install/environment-samples.ts'
import { deadline } from '../support/headroom.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { prepareShop } from './support/machine-shop.ts'
import { Datacentre, IMAGE_MS, type SystemdMachine, whyNoSystemd } from './support/systemd-machines.ts'

const LONG = { timeout: deadline(IMAGE_MS + 900_000) }
const UNIT = 'greenroom@studio'
const EXAMPLES = '/usr/local/lib/node_modules/greenroom/examples/deploy'
const DROP_INS = `/etc/systemd/system/${UNIT}.service.d`
const GET_TOKEN = `node -e "fetch('http://localhost:3000/token').then((r) => r.text()).then(console.log)"`

/** A booted machine with greenroom, and the shop in a folder that only root can read. */
async function machineWithShop(centre: Datacentre): Promise<SystemdMachine> {
  const [machine] = centre.machines as [SystemdMachine]
  const project = await prepareShop(centre)
  await centre.onLaptop(project, `mkdir ${centre.shared}/shop && cp *.js *.json ${centre.shared}/shop`)
  await machine.boot()
  await machine.run('systemctl disable --now etcd postgresql')
  await machine.installPackages('first')
  await machine.run('chmod 700 /root && cp -r /media/shared/shop . && cp -r /media/shared/first shop/node_modules')
  return machine
}

async function install(machine: SystemdMachine, flags = ''): Promise<InstallReport> {
  return JSON.parse(await machine.run(`sudo greenroom install --json ${flags}`)) as InstallReport
}

async function rootPid(machine: SystemdMachine): Promise<string> {
  return await machine.run(`systemctl show --value --property=MainPID ${UNIT}`)
}

async function errorCode(machine: SystemdMachine, line: string): Promise<string> {
  return (
    JSON.parse((await machine.attempt(`${line} --json`)).stderr.split('\n').at(-1)!) as { error: { code: string } }
  ).error.code
}

test.skipIf(whyNoSystemd() !== undefined)(
  'install makes, changes and removes a host, and loses nothing',
  LONG,
  async () => {
    await using centre = await Datacentre.open('alpha')
    const alpha = await machineWithShop(centre)
    const listFiles = 'find /etc /var/lib -name "*greenroom*"; id greenroom; true'
    const caddyfile = await alpha.run('cat /etc/caddy/Caddyfile')

    expect(await errorCode(alpha, 'runuser -u nobody -- greenroom install --allow-code')).toBe('NOT_INSTALLED')
    expect(await alpha.run('sudo greenroom install --allow-code --proxy --dry-run')).toContain('KillMode=mixed')
    expect(await alpha.run(listFiles)).toBe('')

    const tag = `--tag '50% "off" $HOME'`
    await install(alpha, `--mesh studio --allow-code ${tag} --proxy`)
    expect(JSON.parse(await alpha.run('sudo greenroom members --json'))).toMatchObject([{ tags: ['50% "off" $HOME'] }])
    await alpha.run('cd shop && sudo greenroom deploy . --on alpha --port 3000 --env TOKEN=first-token --trial 0')
    expect(await alpha.run('sudo greenroom entities export')).toContain('greenroom')
    expect(await alpha.run('find /var/lib/greenroom /run/greenroom* ! -user greenroom')).toBe('')
    const warnings = await alpha.run('journalctl --identifier=greenroom --priority=warning --output=cat')
    expect(warnings.split('\n').filter((line) => line.includes(' line'))).toEqual(['[shop] a line on stderr'])

    const pid = await rootPid(alpha)
    expect((await install(alpha)).steps).toEqual([])
    expect(await errorCode(alpha, 'sudo greenroom install --metrics :9464')).toBe('BAD_OPTION')
    const otherStore = 'sudo greenroom install --allow-code --store sqlite:/var/lib/greenroom/other.db'
    expect((await alpha.attempt(otherStore)).stderr).toMatch(/nothing was changed.*GREENROOM_REPLACE_STORE=/s)
    expect(await rootPid(alpha)).toBe(pid)

    const failIfBroken = `[Service]\nExecStartPre=sh -c '! grep -q broken /etc/systemd/system/${UNIT}.service'\n`
    await alpha.run(`mkdir ${DROP_INS} && cat >${DROP_INS}/override.conf`, failIfBroken)
    expect(await errorCode(alpha, 'sudo greenroom install --allow-code --tag broken')).toBe('NOT_INSTALLED')
    await alpha.run(`rm -r ${DROP_INS} && systemctl daemon-reload`)
    expect(await alpha.run(GET_TOKEN)).toBe('first-token')
    expect(await alpha.run(`systemctl restart ${UNIT} && ${GET_TOKEN}`)).toBe('first-token')

    // The instance's restart needs the new build, so the root takes that first.
    const before = await rootPid(alpha)
    await alpha.installPackages('second')
    expect((await alpha.attempt('sudo greenroom doctor')).stdout).toMatch(/^warning +package:/m)
    expect(await errorCode(alpha, 'sudo greenroom restart shop')).toBe('PACKAGE_REPLACED')
    await alpha.run('pkill -KILL -u greenroom -xf "node server.js"')
    await pollSlowly('the shop is back', async () => (await alpha.run(GET_TOKEN)) === 'first-token', 90_000)
    expect((await alpha.attempt('sudo greenroom doctor')).stdout).not.toMatch(/package:/)
    expect(await rootPid(alpha)).toBe(before)

    await alpha.run('sudo greenroom uninstall')
    expect(await alpha.run('pgrep -u greenroom; find /etc/systemd -name "*greenroom*"')).toBe('')
    expect(await alpha.run('cat /etc/caddy/Caddyfile')).toBe(caddyfile)
    expect(await install(alpha)).toMatchObject({ mesh: 'studio', flags: ['--allow-code', '--tag', '50% "off" $HOME'] })
    await alpha.run('systemctl is-active greenroom-proxy@studio')
    expect((await alpha.attempt('runuser -u nobody -- greenroom deployments')).stderr).toContain('sudo greenroom')
    await alpha.run('runuser -u nobody -- greenroom install --mesh studio --dry-run')
    expect(await alpha.run(GET_TOKEN)).toBe('first-token')

    await alpha.run('sudo greenroom leave')
    expect(
      await alpha.run(
        'pgrep -u greenroom; find /etc/systemd /var/lib/greenroom -name "*studio.json" -o -name "greenroom@*.service"',
      ),
    ).toBe('')
  },
)

test.skipIf(whyNoSystemd() !== undefined)(
  'install adopts a host of the example unit, with its flags',
  LONG,
  async () => {
    await using centre = await Datacentre.open('alpha')
    const alpha = await machineWithShop(centre)
    const asUser = 'sudo -u greenroom env XDG_RUNTIME_DIR=/var/lib/greenroom XDG_STATE_HOME=/var/lib/greenroom/state'
    const override =
      '[Service]\nExecStart=\nExecStart=/usr/bin/env greenroom up --mesh %i \\\n  --allow-code --tag eu\nNice=3\n'
    await alpha.run(
      'useradd --system --home-dir /var/lib/greenroom greenroom && install -d -m 0700 -o greenroom /etc/greenroom',
    )
    await alpha.run(`install -m 0644 ${EXAMPLES}/greenroom@.service /etc/systemd/system/`)
    await alpha.run(
      `mkdir -p /etc/systemd/system/${UNIT}.service.d && cat >/etc/systemd/system/${UNIT}.service.d/override.conf`,
      override,
    )
    await alpha.run(`echo TOKEN=of-the-host >/etc/greenroom/studio.env && systemctl enable --now ${UNIT}`)
    await alpha.run(
      `cp -r shop /srv/ && cd /srv/shop && ${asUser} greenroom deploy . --mesh studio --on alpha --port 3000 --trial 0`,
    )
    await alpha.run(`cd / && ${asUser} greenroom invite --mesh studio >/etc/greenroom/studio.invitation`)
    const members = JSON.parse(await alpha.run(`cd / && ${asUser} greenroom members --mesh studio --json`)) as {
      name: string
      id: string
    }[]
    const { id } = members.find(({ name }) => name === 'alpha')!

    expect(await install(alpha)).toMatchObject({ mesh: 'studio', flags: ['--allow-code', '--tag', 'eu'] })
    expect(await alpha.run(GET_TOKEN)).toBe('of-the-host')
    expect(await alpha.run('ls /etc/greenroom')).toBe('studio.env')

    await install(alpha, '--allow-code --tag us')
    await alpha.reboot()
    expect(await alpha.run(GET_TOKEN)).toBe('of-the-host')
    expect(JSON.parse(await alpha.run('sudo greenroom members --json'))).toContainEqual(
      expect.objectContaining({ id, tags: ['us'] }),
    )
    expect(await alpha.run(`systemctl show --value --property=Nice ${UNIT}`)).toBe('3')
  },
)

test.skipIf(whyNoSystemd() !== undefined)(
  'install refuses what systemd reads differently or cannot reach',
  LONG,
  async () => {
    await using centre = await Datacentre.open('alpha')
    const alpha = await machineWithShop(centre)
    const readBySystemd = async (text: string): Promise<string | undefined> => {
      const all = await alpha.run('cat >/run/a.env; systemd-run -qP -p EnvironmentFile=/run/a.env env -0', text)
      return all
        .split('\0')
        .find((pair) => pair.startsWith('A='))
        ?.slice(2)
    }
    for (const [text, value] of PLAIN_FILES) expect.soft(await readBySystemd(text), text).toBe(value)
    for (const text of AMBIGUOUS_FILES) expect.soft(await readBySystemd(text), text).not.toBe(parseEnv(text)['A'])

    await alpha.run(`mkdir /etc/greenroom /srv/data ${DROP_INS} && ln -s /home /srv/link`)
    await alpha.run(`cat >${DROP_INS}/override.conf`, '[Service]\nReadWritePaths=/srv/data\n')
    const refused = [
      ['export A=hunter2', '', 'line 1'],
      ['GREENROOM_STORE=sqlite:/srv/link/shop.db', '', '/home'],
      ['GREENROOM_STORE=sqlite:shop.db', '--dry-run', 'relative'],
      ['GREENROOM_STORE=postgres://ada:hunter2@localhost:port/shop', '--dry-run', 'GREENROOM_STORE'],
      ['GREENROOM_QUORUM=-1', '--dry-run', 'GREENROOM_QUORUM'],
      ['NODE_OPTIONS=--hunter2', '--dry-run', 'NODE_OPTIONS'],
      ['', '--store sqlite:/srv/data/shop.db', 'may not write'],
      ['', '--metrics :81 --dry-run', 'CAP_NET_BIND_SERVICE'],
      ['', `--metrics ${centre.laptop.address}:9464`, 'no address'],
      // Caddy has that port.
      ['', '--port 2019', '2019'],
    ] as const
    for (const [file, flags, named] of refused) {
      const ran = await alpha.attempt(`cat >/etc/greenroom/studio.env; greenroom install --mesh studio ${flags}`, file)
      expect.soft(ran).toMatchObject({ stdout: '', stderr: expect.stringContaining(named) })
      expect.soft([ran.code > 0, ran.stderr.includes('hunter2')]).toEqual([true, false])
    }
    expect(await alpha.run('id greenroom; find /etc/systemd -name "greenroom*.service"')).toBe('')

    await alpha.run('chmod 777 /srv/data')
    await install(alpha, '--mesh studio --store sqlite:/srv/data/shop.db')
  },
)

test.skipIf(whyNoSystemd() !== undefined)(
  'a host outlives the folder of its Node, with greenroom in it',
  LONG,
  async () => {
    await using centre = await Datacentre.open('alpha')
    const alpha = await machineWithShop(centre)
    const switchTo = async (folder: string) =>
      await alpha.run(
        `mkdir -p ${folder}/bin ${folder}/lib && cp /media/shared/node ${folder}/bin && ln -sfn ${folder} /opt/node`,
      )
    const nodeOf = async (unit: string) =>
      await alpha.run(`readlink /proc/$(systemctl show --value --property=MainPID ${unit})/exe`)
    const getToken = `/media/shared/${GET_TOKEN}`
    await switchTo('/opt/node-v1')
    await alpha.run('mv /usr/local/lib/node_modules /opt/node/lib')
    await alpha.run('ln -sf /opt/node/bin/node /opt/node/lib/node_modules/.bin/greenroom /usr/local/bin')
    await alpha.run('umask 077; greenroom install --mesh studio --allow-code --proxy')
    await alpha.run('cd shop && sudo greenroom deploy . --on alpha --port 3000 --env TOKEN=token --trial 0')
    expect((await install(alpha)).steps).toEqual([])

    // The new Node has no greenroom.
    await switchTo('/opt/node-v2')
    await alpha.run('rm -r /opt/node-v1')
    await alpha.run(`kill -KILL $(pgrep -P ${await rootPid(alpha)} -xf "node server.js")`)
    await pollSlowly('the shop is back', async () => (await alpha.run(getToken)) === 'token', 90_000)
    expect(await nodeOf(UNIT)).toBe('/opt/node-v2/bin/node')

    await alpha.run('cp -r /media/shared/second /opt/node/lib/node_modules')
    await install(alpha)
    expect(await nodeOf('greenroom-proxy@studio')).toBe('/opt/node-v2/bin/node')

    // No link leads to the new Node, as under nvm.
    await alpha.run('mv /opt/node-v2 /opt/node-v3')
    await alpha.reboot()
    expect(await alpha.run(getToken)).toBe('token')
    expect(await nodeOf('greenroom-proxy@studio')).toBe('/usr/local/lib/greenroom/node/bin/node')
    expect(await alpha.run(`journalctl --boot --unit ${UNIT} --priority=warning`)).toContain('greenroom install')

    await alpha.run('ln -sfn /opt/node-v3 /opt/node && sudo greenroom uninstall')
    expect(await alpha.run('ls /usr/local/lib')).not.toContain('greenroom')
  },
)
