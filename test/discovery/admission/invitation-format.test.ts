import { randomBytes } from 'node:crypto'
import { describe, expect, test, vi } from 'vitest'
import {
  joinKeyOf,
  encodeInvitationToken,
  encodeInvitation,
  type Invitation,
  isGenuine,
  MAX_INVITATION_ADDRESSES,
  MAX_INVITATION_MS,
  MAX_INVITATION_USES,
  newInvitationToken,
  readInvitationToken,
  readInvitation,
} from '../../../discovery/admission/invitation-format.ts'
import { InvitationIssuer, MAX_COUNTED_INVITATIONS } from '../../../discovery/admission/invitations.ts'
import { invite } from '../../../index.ts'
import { isInvitation, MAX_INVITATION_CHARACTERS } from '../../../node/input/find-invitation.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import { eventually } from '../../support/eventually.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtime = useRuntimeDir()

const secret = new Uint8Array(randomBytes(32))
const address = '/ip4/192.0.2.7/tcp/4001/p2p/12D3KooWGj1SUB9VXFtGohS9sKkLMQNtUsmchZ1NVFwkgcm4tCTc'

function invitation(
  limits: Parameters<typeof newInvitationToken>[2] = {},
  addresses: string[] = [address],
): Invitation {
  return { ...newInvitationToken(secret, 'studio', limits), doorKey: joinKeyOf(secret), addresses }
}

describe('an invitation', () => {
  test('round-trips through one line of text', () => {
    const made = invitation({ expires: 2_000_000_000_000, uses: 5 })
    const line = encodeInvitation(made)
    expect(line).toMatch(/^greenroom:[\w-]+$/)
    expect(isInvitation(line)).toBe(true)
    expect(readInvitation(` ${line}\n`)).toEqual(made)
  })

  test('does not reveal the mesh secret', () => {
    const line = Buffer.from(encodeInvitation(invitation()).slice('greenroom:'.length), 'base64url')
    expect(line.includes(secret)).toBe(false)
  })

  test.each([
    ['cut', (line: string) => line.slice(0, -3), 'truncated or altered'],
    [
      'changed',
      (line: string) => line.slice(0, 40) + (line[40] === 'A' ? 'B' : 'A') + line.slice(41),
      'truncated or altered',
    ],
    ['something else', () => 'hello', "begin with 'greenroom:'"],
    ['empty', () => 'greenroom:', 'truncated or altered'],
    ['too long', (line: string) => line + 'A'.repeat(MAX_INVITATION_CHARACTERS), 'characters'],
  ])('that was %s is refused with a reason that does not quote it', (_, spoil, why) => {
    const line = encodeInvitation(invitation())
    const read = (): unknown => readInvitation(spoil(line))
    expect(read).toThrow(why)
    expect(read).toThrow(expect.objectContaining({ code: 'BAD_INVITATION' }))
    expect(read).not.toThrow(line.slice(30, 60))
  })

  test('holds 1 to MAX_INVITATION_ADDRESSES addresses', () => {
    const many = Array.from({ length: MAX_INVITATION_ADDRESSES + 1 }, () => address)
    for (const addresses of [[], many]) {
      expect(() => readInvitation(encodeInvitation(invitation({}, addresses)))).toThrow('content is malformed')
    }
  })

  test.each([
    [{ expiresInMs: 999 }],
    [{ expiresInMs: MAX_INVITATION_MS + 1 }],
    [{ expiresInMs: Number.NaN }],
    [{ uses: 0 }],
    [{ uses: 1.5 }],
    [{ uses: MAX_INVITATION_USES + 1 }],
  ])('is not made with %j', async (limits) => {
    await expect(invite('studio', limits)).rejects.toThrow(`${Object.keys(limits).join()} must be `)
  })
})

describe('a token', () => {
  // Security: Change its expiry, count or mesh
  test('is valid only in its own mesh and unmodified', () => {
    const token = newInvitationToken(secret, 'studio', { expires: 5, uses: 2 })
    expect(isGenuine(secret, readInvitationToken(decode(encodeInvitationToken(token))))).toBe(true)
    expect(isGenuine(new Uint8Array(randomBytes(32)), token)).toBe(false)
    for (const changed of [
      { expires: 6 },
      { expires: undefined },
      { uses: 3 },
      { mesh: 'other' },
      { id: 'f'.repeat(32) },
    ])
      expect(isGenuine(secret, { ...token, ...changed })).toBe(false)
  })

  test.each([
    [null],
    ['x'],
    [[]],
    [['../etc', 'a'.repeat(32), null, null, new Uint8Array(32)]],
    [['m', '../..', 1, 1]],
  ])('cannot be read from %j', (value) => {
    expect(() => readInvitationToken(value)).toThrow('invalid invitation')
  })
})

describe('a machine', () => {
  const machine = (mesh = 'studio', its = secret): InvitationIssuer =>
    new InvitationIssuer(mesh, () => its, runtime.path)

  test('admits any number with an unlimited invitation, even one made on another machine', async () => {
    const token = newInvitationToken(secret, 'studio', {})
    for (let i = 0; i < 50; i++) expect(await machine().admit(token, `peer${i}`)).toBeUndefined()
  })

  test('admits sequential requests up to the use limit', async () => {
    const token = await machine().issue({ uses: 5 })
    for (let peer = 0; peer < 5; peer++) expect(await machine().admit(token, `peer${peer}`)).toBeUndefined()
    expect(await machine().admit(token, 'sixth')).toContain('5 times already')
  })

  // Security: Use it late or too often
  test('enforces the use limit on concurrent requests, and readmits the same peer', async () => {
    const uses = 3
    const token = await machine().issue({ uses })
    const ask = async (peer: number): Promise<boolean> => (await machine().admit(token, `peer${peer}`)) === undefined
    const admitted = await Promise.all(Array.from({ length: 20 }, async (_, peer) => await ask(peer)))
    expect(admitted.filter(Boolean)).toHaveLength(uses)
    expect(await ask(admitted.indexOf(true))).toBe(true)
    expect(await machine().admit(token, 'late')).toContain('3 times already')
  })

  // Security: Change its expiry, count or mesh
  test('refuses an invitation whose limits were removed or raised', async () => {
    const token = await machine().issue({ uses: 1, expiresInMs: 60_000 })
    for (const change of [{ uses: undefined }, { uses: 2 }, { expires: undefined }, { expires: 2 * Date.now() }])
      expect(await machine().admit({ ...token, ...change }, 'peer')).toContain('for another mesh')
    expect(await machine().admit(token, 'peer')).toBeUndefined()
  })

  // Security: Use it late or too often
  test('lets one last 24 hours by default, and one that was issued without an end for ever', async () => {
    const token = await machine().issue({})
    const endless = newInvitationToken(secret, 'studio', {})
    const issuedAt = Date.now()
    using clock = vi.spyOn(Date, 'now').mockReturnValue(issuedAt + 23.9 * 3_600_000)
    expect(await machine().admit(token, 'peer')).toBeUndefined()
    clock.mockReturnValue(issuedAt + 24 * 3_600_000)
    expect(await machine().admit(token, 'peer')).toContain('expired')
    expect(await machine().admit(endless, 'peer')).toBeUndefined()
  })

  test('refuses one that has expired, of another mesh, of another secret, or counted elsewhere, and says why', async () => {
    const brief = await machine().issue({ expiresInMs: 1_000 })
    expect(await machine().admit(brief, 'peer')).toBeUndefined()
    await eventually('it expires', async () => (await machine().admit(brief, 'peer'))?.includes('expired') === true)
    const other = new Uint8Array(randomBytes(32))
    expect(await machine('studio', other).admit(newInvitationToken(secret, 'studio', {}), 'peer')).toContain(
      'for another mesh',
    )
    expect(await machine('other').admit(newInvitationToken(secret, 'studio', {}), 'peer')).toContain('for another mesh')
    expect(await machine().admit(newInvitationToken(secret, 'studio', { uses: 2 }), 'peer')).toContain(
      'machine that made it',
    )
  })

  test('counts MAX_COUNTED_INVITATIONS at a time; those that have expired make room', async () => {
    const studio = machine()
    const brief = await studio.issue({ uses: 1, expiresInMs: 1_000 })
    for (let i = 1; i < MAX_COUNTED_INVITATIONS; i++) await studio.issue({ uses: 1 })
    await eventually('one has expired', () => Date.now() >= brief.expires!)
    const last = await studio.issue({ uses: 1 })
    await expect(studio.issue({ uses: 1 })).rejects.toMatchObject({ code: 'TOO_MANY_INVITATIONS' })
    await studio.admit(last, 'peer')
    await expect(studio.issue({ uses: 1 })).resolves.toMatchObject({ uses: 1 })
  })
})
