// libpq's TLS parameters, as options of Node's TLS.
import { readdirSync, readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { join } from 'node:path'
import tls, { type ConnectionOptions, type PeerCertificate, type SecureVersion } from 'node:tls'
import { Fault } from './errors.ts'
import { type Environment, type Parameters, readIfPresent, userFile } from './parameters.ts'

/** `no-verify` is node-postgres's. It is `require` without a look at any root certificate. */
const MODES = ['disable', 'allow', 'prefer', 'require', 'no-verify', 'verify-ca', 'verify-full'] as const
const VERSIONS = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'] as const
const DEFAULT_FILES = {
  sslrootcert: 'root.crt',
  sslcrl: 'root.crl',
  sslcert: 'postgresql.crt',
  sslkey: 'postgresql.key',
} as const

export type SslMode = (typeof MODES)[number]

interface TlsFile {
  readonly parameter: string
  readonly path: string
  /** Whether the URL names it. Otherwise it may be absent. */
  readonly isRequired: boolean
}

export interface TlsSettings {
  /** Undefined if nothing states it. Then the address decides. */
  readonly mode: SslMode | undefined
  /** Whether the handshake starts without asking the server first. */
  readonly isDirect: boolean
  readonly sendsName: boolean
  /** Undefined stands for the certificates that Node and the system trust. */
  readonly roots: TlsFile | undefined
  readonly revoked: TlsFile
  readonly revokedFolder: string | undefined
  readonly certificate: TlsFile | undefined
  readonly key: TlsFile
  readonly passphrase: string | undefined
  readonly minVersion: SecureVersion | undefined
  readonly maxVersion: SecureVersion | undefined
}

/** @throws Fault */
export function readTlsSettings(parameters: Parameters, env: Environment, canBind: boolean): TlsSettings {
  const file = (parameter: keyof typeof DEFAULT_FILES): TlsFile => ({
    parameter,
    path:
      parameters.get(parameter) ?? userFile(env, `.postgresql/${DEFAULT_FILES[parameter]}`, DEFAULT_FILES[parameter]),
    isRequired: parameters.isGiven(parameter),
  })
  const isDirect = parameters.oneOf('sslnegotiation', ['postgres', 'direct']) === 'direct'
  const mode = chooseMode(parameters, isDirect, canBind)
  if (isDirect && allowsPlainText(mode)) throw parameters.invalid('sslnegotiation', 'direct needs sslmode=require')
  // To node-postgres, ssl=true means Node's root certificates, whatever files psql has.
  const isNodeStyle = parameters.isGiven('ssl') && !parameters.isGiven('sslmode') && !parameters.isGiven('sslrootcert')
  return {
    mode,
    isDirect,
    sendsName: parameters.oneOf('sslsni', ['0', '1']) !== '0',
    roots: isNodeStyle || parameters.get('sslrootcert') === 'system' ? undefined : file('sslrootcert'),
    revoked: file('sslcrl'),
    revokedFolder: parameters.get('sslcrldir'),
    certificate: parameters.oneOf('sslcertmode', ['disable', 'allow']) === 'disable' ? undefined : file('sslcert'),
    key: file('sslkey'),
    passphrase: parameters.get('sslpassword'),
    minVersion: parameters.oneOf('ssl_min_protocol_version', VERSIONS),
    maxVersion: parameters.oneOf('ssl_max_protocol_version', VERSIONS),
  }
}

export function allowsPlainText(mode: SslMode | undefined): boolean {
  return mode === 'disable' || mode === 'allow' || mode === 'prefer'
}

function chooseMode(parameters: Parameters, isDirect: boolean, canBind: boolean): SslMode | undefined {
  const stated = statedMode(parameters)
  if (stated === 'disable' || stated === 'no-verify') return stated
  const isStrict = parameters.oneOf('sslaccept', ['strict', 'accept_invalid_certs']) === 'strict'
  // Anyone can get a certificate from a public authority, so only its name proves something.
  if (isStrict || parameters.get('sslrootcert') === 'system') return 'verify-full'
  // Like channel binding, a verified certificate keeps out a man in the middle.
  if (parameters.get('channel_binding') === 'require' && !canBind) return 'verify-full'
  if (stated !== undefined) return stated
  // To node-postgres these parameters demand TLS, so a URL that has them must not fall back to plain text.
  if (isDirect) return 'verify-full'
  return (['sslrootcert', 'sslcert', 'sslkey'] as const).some((name) => parameters.isGiven(name))
    ? 'require'
    : undefined
}

/** Each way to say it in the URL comes before the environment. */
function statedMode(parameters: Parameters): SslMode | undefined {
  if (parameters.isGiven('sslmode')) return parameters.oneOf('sslmode', MODES)
  const ssl = parameters.oneOf('ssl', ['true', '1', 'false', '0', ...MODES])
  if (ssl === 'true' || ssl === '1') return 'verify-full'
  if (ssl === 'false' || ssl === '0') return 'disable'
  if (ssl !== undefined) return ssl
  const required = parameters.oneOf('requiressl', ['0', '1']) === '1' ? 'require' : undefined
  if (required !== undefined && parameters.isGiven('requiressl')) return required
  return parameters.oneOf('sslmode', MODES) ?? required
}

/**
 * The options for one handshake. It reads the files each time, so that certificates can change while replicas run.
 *
 * @throws Fault
 */
export function tlsOptions(settings: TlsSettings, host: string): ConnectionOptions {
  const { mode, roots, certificate, key, passphrase, minVersion, maxVersion } = settings
  const ownRoots = mode === 'no-verify' || roots === undefined ? undefined : read(roots)
  const usesPublicRoots = ownRoots === undefined && (mode === 'verify-ca' || mode === 'verify-full')
  const checksName = mode === 'verify-full' || usesPublicRoots
  const cert = certificate && read(certificate)
  return {
    host,
    servername: settings.sendsName && isIP(host) === 0 ? host : undefined,
    ALPNProtocols: ['postgresql'],
    ca: usesPublicRoots ? [...tls.getCACertificates('default'), ...tls.getCACertificates('system')] : ownRoots,
    crl: ownRoots === undefined ? undefined : readRevoked(settings),
    rejectUnauthorized: usesPublicRoots || ownRoots !== undefined,
    checkServerIdentity: (_, peer) => (checksName ? checkName(host, peer) : undefined),
    cert,
    key: cert === undefined ? undefined : read({ ...key, isRequired: true }),
    passphrase,
    minVersion,
    maxVersion,
  }
}

/** Unlike Node, libpq also accepts an IP address as the common name, or as a DNS name. */
function checkName(host: string, peer: PeerCertificate): Error | undefined {
  const names = peer.subjectaltname?.split(', ') ?? []
  const hasAddresses = names.some((name) => name.startsWith('IP Address:'))
  const isNamed = names.includes(`DNS:${host}`) || (!hasAddresses && peer.subject?.CN === host)
  return isIP(host) !== 0 && isNamed ? undefined : tls.checkServerIdentity(host, peer)
}

function readRevoked({ revoked, revokedFolder }: TlsSettings): string[] {
  const names = revokedFolder === undefined ? [] : orFault('sslcrldir', () => readdirSync(revokedFolder))
  const inFolder = names
    .filter((name) => /\.r\d+$/.test(name))
    .map((name) => ({ parameter: 'sslcrldir', path: join(revokedFolder!, name), isRequired: true }))
  // Node reads only the first list of a text.
  return [revoked, ...inFolder].flatMap((file) => read(file)?.match(/-----BEGIN X509 CRL[^]*?END X509 CRL-----/g) ?? [])
}

function read({ parameter, path, isRequired }: TlsFile): string | undefined {
  return isRequired ? orFault(parameter, () => readFileSync(path, 'utf8')) : readIfPresent(path)
}

function orFault<T>(parameter: string, reading: () => T): T {
  try {
    return reading()
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new Fault(`${parameter} cannot be read: ${code}`, 'correct its path, or let this user read it', { code })
  }
}

/** Classifies an error of the handshake. A server that starts or stops may cut it short, and that passes. */
export function handshakeFault(error: unknown, { roots }: TlsSettings): unknown {
  const { code, reason, message, syscall } = error as NodeJS.ErrnoException & { reason?: string }
  if (error instanceof Fault || typeof code !== 'string' || syscall !== undefined || code === 'ECONNRESET') return error
  const why = `TLS failed: ${reason ?? message}`
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return new Fault(why, "use a host name that is in the server's certificate, or sslmode=verify-ca", { code })
  if (code.startsWith('ERR_'))
    return new Fault(why, "correct sslcert, sslkey and sslpassword in the URL, or the server's TLS settings", { code })
  const inUse =
    roots?.isRequired === false && readIfPresent(roots.path) !== undefined ? ` instead of ${roots.path}` : ''
  const cure = `give the certificate of the server's authority as sslrootcert${inUse}, or renew the server's. sslmode=no-verify encrypts without this check`
  return new Fault(why, cure, { code })
}
