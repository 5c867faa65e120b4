import { readFileSync } from 'node:fs'
import { hostname, userInfo } from 'node:os'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { joinMesh } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { greenroom, startGreenroom, startInProcess } from './support/greenroom.ts'
import { json, mesh, type Named, patiently } from './support/shown.ts'
import { openTerminal } from './support/terminal.ts'
import { startTroupe, type Troupe } from './support/troupe.ts'

const TREES = [
  ['theatre', 'frank', 'gretchen'],
  ['opera', 'tenor', 'gretchen', 'chorus'],
  ['circus', 'clown', 'lion'],
]

let troupe: Troupe
beforeAll(async () => {
  troupe = await startTroupe('shown', TREES)
})
afterAll(async () => {
  await troupe[Symbol.asyncDispose]()
})

describe('greenroom members', () => {
  test('shows the roots with their health, round trip, version and tags; one of them is the arbiter', async () => {
    const { stdout, code } = await greenroom('members', ...patiently, ...mesh)
    const [head = '', ...rows] = stdout.split('\n')
    expect(head).toMatch(/NAME +ID +HEALTH +RTT +UP +ACTORS +VERSION +TAGS +ADDRESS/)
    expect(rows.map((row) => /\w+/.exec(row)?.[0] ?? '').toSorted()).toEqual(['circus', 'opera', 'theatre'])
    for (const row of rows)
      expect(row).toMatch(
        /^[* ] \w+ +\w{8} +up +[\d.]+ (s|ms|µs) +[\d.]+ m?s +[34] +1\.2\.3 +root +\/ip4\/127\.0\.0\.1\/tcp\/\d+$/,
      )
    expect(rows.filter((row) => row.startsWith('*'))).toHaveLength(1)
    expect(code).toBe(0)
  })

  test('prints the same fields with --json', async () => {
    const members = await json<(Named & Record<string, unknown>)[]>('members', ...patiently)
    expect(members.map(({ name }) => name).sort()).toEqual(['circus', 'opera', 'theatre'])
    const { id, ...opera } = members.find(({ name }) => name === 'opera')!
    expect(id).toMatch(/^12D3KooW\w+$/)
    expect(opera).toEqual({
      name: 'opera',
      health: 'up',
      silent: null,
      arbiter: expect.any(Boolean) as boolean,
      rttMs: expect.any(Number) as number,
      version: '1.2.3',
      tags: ['root'],
      groups: [],
      modules: expect.any(Array) as string[],
      actors: 4,
      startedAt: expect.any(Number) as number,
      addresses: expect.arrayContaining([expect.stringContaining('/ip4/127.0.0.1/tcp/')]) as string[],
    })
  })
})

describe('greenroom actors', () => {
  test('shows each actor below its parent, and omits the command itself', async () => {
    const { stdout, code } = await greenroom('actors', ...mesh)
    const lines = stdout.split('\n').map((line) => line.slice(2).replace(/ \(\w{8}\).*$/, ''))
    expect(lines.toSorted()).toEqual(
      TREES.flatMap(([root = '', ...below]) => [root, ...below.map((name) => `  ${name}`)]).toSorted(),
    )
    expect(lines.slice(lines.indexOf('opera'), lines.indexOf('opera') + 4)).toEqual([
      'opera',
      '  tenor',
      '  gretchen',
      '  chorus',
    ])
    expect(code).toBe(0)
  })

  test('--where selects by tag, name and root, all of which have to hold', async () => {
    const names = async (where: string): Promise<string[]> =>
      (await json<Named[]>('actors', '--where', where)).map(({ name }) => name).sort()
    expect(await names('tag=of=circus')).toEqual(['clown', 'lion'])
    expect(await names('name=*n,tag=of=circus')).toEqual(['clown', 'lion'])
    expect(await names('root=opera,name=t*')).toEqual(['tenor'])
  })
})

describe('greenroom arbiter', () => {
  test('shows the arbiter, its term and the election committee', async () => {
    const report = await json<{
      since: number
      history: { since: number }[]
      arbiter: Named & { term: number }
      election: { committee: Named[] }
    }>('arbiter')
    expect(TREES.map(([root]) => root)).toContain(report.arbiter.name)
    expect(report.arbiter.term).toBeGreaterThan(0)
    expect(report.election.committee.map(({ id }) => id)).toContain(report.arbiter.id)
    expect(report.since).toBeGreaterThan(Date.now() - 120_000)
    expect(report.history.every(({ since }) => since <= report.since)).toBe(true)
    const { stdout } = await greenroom('arbiter', ...mesh)
    expect(stdout).toContain(
      `${report.arbiter.name} (${report.arbiter.id.slice(-8)}) is the arbiter in term ${report.arbiter.term}`,
    )
  })
})

describe('greenroom call', () => {
  test('lists the candidates for an ambiguous name, and accepts an id suffix', async () => {
    const { stderr, code } = await greenroom('call', 'gretchen', 'troupe#hi', ...mesh)
    expect(code).toBe(4)
    const ids = [...stderr.matchAll(/^ {2}gretchen {2}(\w+) {2}under \w+$/gm)].map(([, id]) => id!)
    expect(ids).toHaveLength(2)
    expect((await greenroom('call', ids[0]!.slice(-8), 'troupe#hi', ...mesh)).stdout).toBe('Hi my name is gretchen')
  })
})

describe('greenroom stream', () => {
  test('SIGINT to a real process cancels the remote stream', async () => {
    const run = await startGreenroom('stream', 'lion', 'troupe#count', '100000', ...mesh)
    await run.waitForLine(/^5$/)
    run.kill('SIGINT')
    expect((await run.waitForExit()).code).toBe(130)
    expect(await json('call', 'lion', 'troupe#howItEnded')).toBe('the consumer left')
  })
})

describe('greenroom ping', () => {
  test('count the replies of each actor', async () => {
    expect(await json('ping', 'chorus', '--count', '3', '--interval', '1ms', ...patiently)).toMatchObject({
      name: 'chorus',
      sent: 3,
      answered: 3,
      silent: null,
    })
    const trips = await json<{ name: string; answered: number }[]>('ping', '--count', '2')
    expect(trips.map(({ name, answered }) => `${name} ${answered}`).sort()).toEqual([
      'circus 2',
      'opera 2',
      'theatre 2',
    ])
  })
})

describe('greenroom tree and top', () => {
  test('tree shows what runs below each root', async () => {
    const { trees, silent } = await json<{
      trees: { name: string; nurseries: { children: Named[] }[] }[]
      silent: unknown[]
    }>('tree', ...patiently)
    expect(silent).toEqual([])
    const shown = trees.map(({ name, nurseries }) => [
      name,
      ...nurseries.flatMap(({ children }) => children.map((child) => child.name)),
    ])
    expect(shown.map((one) => one.join(' ')).toSorted()).toEqual(TREES.map((one) => one.join(' ')).toSorted())
    const { stdout } = await greenroom('tree', 'opera', ...patiently, ...mesh)
    expect(stdout).toMatch(/^opera \(…\w{8}, process \d+, up for /)
    expect(stdout).toMatch(/actor tenor \(…\w{8}, thread of process \d+\)/)
  })

  test('top shows --limit actors, the busiest first', async () => {
    const reports = await json<{ name: string; cpuShare: number; overMs: number }[]>(
      'top',
      '--sort',
      'cpu',
      '--limit',
      '4',
      '--interval',
      '500ms',
      ...patiently,
    )
    expect(reports).toHaveLength(4)
    expect(reports.map(({ cpuShare }) => cpuShare)).toEqual(
      reports.map(({ cpuShare }) => cpuShare).toSorted((a, b) => b - a),
    )
    for (const { overMs } of reports) expect(overMs).toBeGreaterThan(0)
  })
})

describe('greenroom logs', () => {
  test('prints recent lines, and new ones with --follow', async () => {
    await greenroom('call', 'lion', 'troupe#mutter', '"roar\\u001b[2J"', ...mesh)
    const { stdout } = await greenroom('logs', 'lion', '--level', 'warn', ...mesh)
    expect(stdout).toMatch(/ WARN {2}lion \(\w{8}\) actor \[\w+[^\]]*\]: roar\\x1b\[2J$/m)
    for (const nothing of [
      ['logs', 'lion', '--level', 'error'],
      ['events', 'lion', '--type', 'rotated'],
    ])
      expect(await greenroom(...nothing, ...mesh)).toMatchObject({
        code: 0,
        stdout: '',
        stderr: expect.stringMatching(/no (actor|log line|recent event) matches/) as string,
      })
    const follower = startInProcess('logs', 'clown', '--follow', '--recent', '0', '--json', ...mesh)
    await eventually(
      'a line has come',
      async () => {
        await greenroom('call', 'clown', 'troupe#mutter', '"honk"', ...mesh)
        return follower.stdout.length > 0
      },
      20_000,
    )
    expect(JSON.parse(follower.stdout[0]!)).toMatchObject({ level: 'warn', actor: { name: 'clown' }, text: 'honk' })
    follower.interrupt()
    expect((await follower.waitForExit()).code).toBe(130)
  })
})

describe('greenroom level, events, cancel and kill', () => {
  interface Said {
    readonly type: string
    readonly act?: string
    readonly by?: { readonly name: string; readonly observer: boolean }
    readonly target?: Named
    readonly child?: Named
    readonly why?: string
    readonly what?: string
  }
  const lines = <T>(text: string): T[] =>
    text
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line) as T)
  const happened = async (...args: string[]): Promise<Said[]> => {
    const { stdout, code } = await greenroom('events', ...args, '--json', ...mesh)
    expect(code).toBe(0)
    return lines(stdout)
  }

  test('level sets the log level of one actor or of all roots', async () => {
    expect(await json('level', 'debug', 'clown', '--for', '1m')).toMatchObject([
      { name: 'clown', level: 'debug', silent: null },
    ])
    expect((await json<{ silent: null }[]>('level', 'warn')).map(({ silent }) => silent)).toEqual([null, null, null])
  })

  test('kill records the operator and the reason, and the parent restarts the actor', async () => {
    const follower = startInProcess('events', '--follow', '--json', ...mesh)
    expect(await json('kill', 'chorus', '--reason', 'off key')).toMatchObject({
      name: 'chorus',
      act: 'kill',
      reason: 'off key',
    })
    await follower.waitForLine(/"restarting".*"chorus"|"chorus".*"restarting"/)
    follower.interrupt()
    await follower.waitForExit()
    const past = await happened('opera')
    expect(past.find(({ act }) => act === 'kill')).toMatchObject({
      by: { observer: true },
      target: { name: 'chorus' },
      why: 'off key',
    })
    expect(past.find(({ type }) => type === 'restarting')).toMatchObject({
      child: { name: 'chorus' },
      why: expect.stringContaining('off key') as string,
    })
    await eventually(
      'it is up again',
      async () => (await greenroom('call', 'chorus', 'troupe#hi', ...mesh)).code === 0,
      20_000,
    )
    expect((await greenroom('tree', 'opera', ...patiently, ...mesh)).stdout).toMatch(
      /actor chorus .*: 1 restart, the last one [\d.]+ s ago \(.*off key/,
    )
  })

  test('kill refuses an actor that is embedded in a service, and names its process', async () => {
    await using _service = await joinMesh({ mesh: 'shown', name: 'web', profile: 'lan' })
    await eventually('it is listed', async () => (await json<Named[]>('actors')).some(({ name }) => name === 'web'))
    expect(await greenroom('kill', 'web', ...mesh)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(`^greenroom: web is part of a service that owns process ${process.pid}:`) as string,
    })
  })

  test("events prints the other roots' events while one root is frozen", async () => {
    const frozen = troupe.roots.get('circus')!
    frozen.kill('SIGSTOP')
    try {
      const names = (await happened('--type', 'spawned')).map(({ child }) => child?.name)
      expect(names).toEqual(expect.arrayContaining(['frank', 'tenor']))
    } finally {
      frozen.kill('SIGCONT')
    }
    await eventually(
      'it is a member like all others',
      async () => (await json<{ health: string }[]>('members')).filter(({ health }) => health === 'up').length === 3,
      20_000,
    )
  })

  test('cancel stops an actor, and every act names its operator', async () => {
    expect((await greenroom('cancel', 'frank', ...mesh)).stdout).toMatch(/^frank \(\w{8}\) was asked to end$/)
    await greenroom('call', 'tenor', 'troupe#hi', ...mesh)
    const acts = await happened('--type', 'act')
    expect(acts.every(({ type }) => type === 'act')).toBe(true)
    const whose = new Set(acts.map(({ act, by }) => `${act} by ${by?.name}`))
    const self = `${userInfo().username}@${hostname()}`
    expect([...whose].toSorted()).toEqual(['call', 'kill', 'logLevel'].map((act) => `${act} by ${self}`))
    // The cancel act ends with its target. The parent's restart event still names it.
    const end = await eventually('frank is restarted', async () =>
      (await happened('frank', '--type', 'restarting')).at(-1),
    )
    expect(end?.why).toContain(`asked to end by ${self}`)
    expect(acts.find(({ act, target }) => act === 'call' && target?.name === 'tenor')).toMatchObject({
      what: 'troupe#hi',
      by: { observer: true },
    })
    expect((await greenroom('cancel', 'nobody', ...mesh)).code).toBe(4)
  })
})

describe('completion', () => {
  test.each([
    ['call', 'the live actors', ['chorus', 'circus', 'clown', 'frank', 'lion', 'opera', 'tenor', 'theatre']],
    ['ban', 'the roots', ['circus', 'opera', 'theatre']],
  ])('of greenroom %s offers %s', async (subcommand, _, names) => {
    // a shell is not kept waiting: on a busy machine it is offered nothing at first
    await eventually(
      `${names.join(', ')} are offered`,
      async () => {
        const { stdout } = await greenroom('complete', '--', subcommand, ...mesh, '')
        // Two of one name are offered by their ids, which may look like names. Their descriptions have the name.
        const offered = stdout.split('\n').filter((line) => !/^\w{8}\tgretchen /.test(line))
        return (
          offered
            .map((line) => line.split('\t')[0]!)
            .toSorted()
            .join() === names.join()
        )
      },
      20_000,
    )
  })
})

describe('docs/reference/cli.md', () => {
  /** Paths of the fields that only one of two values has. The first item of a list in `a` must match some item in `b`. */
  const differences = (a: unknown, b: unknown, at = ''): string[] => {
    if (Array.isArray(a) && Array.isArray(b)) {
      if (a.length === 0 || b.length === 0) return []
      const byItem = b.map((item) => differences(a[0], item, `${at}[]`))
      return byItem.some(({ length }) => length === 0) ? [] : byItem[0]!
    }
    const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null
    if (!isObject(a) || !isObject(b)) return isObject(a) === isObject(b) ? [] : [at]
    const names = new Set([...Object.keys(a), ...Object.keys(b)])
    return [...names].flatMap((name) =>
      Object.hasOwn(a, name) && Object.hasOwn(b, name)
        ? differences(a[name], b[name], `${at}.${name}`)
        : [`${at}.${name}`],
    )
  }
  const page = readFileSync(new URL('../../docs/reference/cli.md', import.meta.url), 'utf8')

  test('a list item must match one of the documented shapes', () => {
    const shown = [{ arbiter: null }, { arbiter: { name: 'opera' } }]
    expect(differences([{ arbiter: { name: 'circus' } }], shown)).toEqual([])
    expect(differences([{ arbiter: { title: 'circus' } }], shown)).toEqual(['[].arbiter'])
  })

  test.each([
    ['actors --where name=tenor'],
    ['top --limit 1'],
    ['arbiter'],
    ['ping tenor'],
    ['level debug lion --for 5m'],
  ])('shows the shape that greenroom %s --json prints', async (typed) => {
    const begin = `$ greenroom ${typed} --json\n`
    const at = page.indexOf(begin)
    expect(at).toBeGreaterThan(0)
    const shown = JSON.parse(page.slice(at + begin.length, page.indexOf('```', at))) as unknown
    expect(differences(await json(...typed.split(' ')), shown)).toEqual([])
  })
})

describe('in a terminal', () => {
  test.each([
    [80, 24],
    [200, 50],
  ])('of %i × %i, top --follow redraws the actors within the width until Ctrl-C', async (columns, rows) => {
    using terminal = openTerminal(troupe.path, columns, rows, ['top', '--follow', '--interval', '200ms', ...mesh])
    const shown = await eventually(
      'all actors are shown',
      () => {
        const screen = terminal.screen().map((line) => line.trimEnd())
        const all = TREES.flat().every((name) => screen.some((line) => line.startsWith(`${name} `)))
        return all ? screen.filter((line) => line !== '') : undefined
      },
      20_000,
    )
    expect(shown?.[0]).toMatch(/^NAME +ID +ROOT +SERVED\/S/)
    expect(shown).toHaveLength(1 + TREES.flat().length)
    expect(shown?.[0]?.includes('LOOP LATE')).toBe(columns === 200)
    terminal.press('C-c')
    await eventually('it has ended', () => terminal.screen().some((line) => line.includes('it ended with 130')), 10_000)
  })
})

describe('a frozen root', () => {
  test('does not keep members from listing the other roots', async () => {
    const circus = troupe.roots.get('circus')!
    circus.kill('SIGSTOP')
    try {
      const { stdout, code } = await greenroom('members', '--json', '--timeout', '2s', ...mesh)
      const members = JSON.parse(stdout) as { name: string; health: string; silent: string | null }[]
      expect(
        members
          .filter(({ health }) => health === 'up')
          .map(({ name }) => name)
          .sort(),
      ).toEqual(['opera', 'theatre'])
      expect(code).toBe(0)
    } finally {
      circus.kill('SIGCONT')
    }
  })
})

describe('--timeout', () => {
  async function whileFrozen(
    roots: readonly string[],
    ...args: string[]
  ): Promise<{ code: number | null; stderr: string }> {
    await eventually('it answers', async () => (await greenroom('call', 'lion', 'troupe#hi', ...mesh)).code === 0)
    for (const root of roots) troupe.roots.get(root)!.kill('SIGSTOP')
    try {
      return await greenroom(...args, ...mesh)
    } finally {
      for (const root of roots) troupe.roots.get(root)!.kill('SIGCONT')
    }
  }

  test.each([['call'], ['stream']])('ends %s while it connects to the actor', async (subcommand) => {
    // The time includes connecting to the mesh.
    const ms = deadline(750)
    const { code, stderr } = await whileFrozen(['circus'], subcommand, 'lion', 'troupe#hi', '--timeout', `${ms}ms`)
    expect(stderr).toContain(`not done within ${ms} ms, while asking lion what it serves`)
    expect(code).toBe(6)
  })

  test.each([['members'], ['tree'], ['call lion troupe#hi']])(
    'ends %s while it connects to the mesh',
    async (typed) => {
      const { code, stderr } = await whileFrozen([...troupe.roots.keys()], ...typed.split(' '), '--timeout', '300ms')
      expect(stderr).toContain("not done within 300 ms, while connecting to mesh 'shown'")
      expect(code).toBe(6)
    },
  )

  test('ends a running call', async () => {
    // The time includes connecting to the mesh and to the actor.
    const ms = deadline(1_500)
    const { code, stderr } = await greenroom('call', 'clown', 'troupe#dawdle', '--timeout', `${ms}ms`, ...mesh)
    expect(stderr).toContain(`not done within ${ms} ms, while calling`)
    expect(code).toBe(6)
  })
})

describe('an actor whose root is frozen', () => {
  test('is described from its membership record, with advice', async () => {
    /** It is frozen for one command at a time: for longer, and it is no member any more. */
    const described = async (...args: string[]): Promise<string> => {
      const circus = troupe.roots.get('circus')!
      await eventually('it answers', async () => (await greenroom('call', 'lion', 'troupe#hi', ...mesh)).code === 0)
      circus.kill('SIGSTOP')
      try {
        const { stdout, code } = await greenroom('describe', 'lion', '--timeout', '1s', ...args, ...mesh)
        expect(code).toBe(1)
        return stdout
      } finally {
        circus.kill('SIGCONT')
      }
    }
    const text = await described()
    expect(text).toMatch(/^ {2}SILENT +no answer within 1000 ms$/m)
    expect(text).toMatch(/^ {2}parent +circus /m)
    expect(text).toContain("'greenroom kill ")
    const told: unknown = JSON.parse(await described('--json'))
    expect(told).toMatchObject({ name: 'lion', silent: 'no answer within 1000 ms', vitals: null })
  })
})
