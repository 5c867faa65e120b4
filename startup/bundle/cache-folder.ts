// An import would evaluate every export, which makes `node:fs` load its streams and promises.
const fs = process.getBuiltinModule('node:fs')
const { dirname, join } = process.getBuiltinModule('node:path')
const { crc32 } = process.getBuiltinModule('node:zlib')

/** The most files that a cache folder keeps. One version of the packages needs about ten. */
const MAX_FILES = 32
const WRITABLE_BY_OTHERS = 0o022
const STICKY = 0o1000
const CHECKSUM_BYTES = 4

export const NO_CACHE_FOLDER = 'no cache folder is both writable and closed to other users'

/**
 * The folders that hold linked and compiled code: the install's, and the user's if that one is read-only. Whoever can
 * write there could run code as this user, so a folder that is open to others is left out.
 */
export function cacheFolders(bundle: string): { readonly all: string[]; readonly writable?: string } {
  const own = installFolder(bundle)
  if (own !== undefined && canWrite(own)) return { all: [own], writable: own }
  const user = open(userFolder(), isClosedPath)
  const all = [own, user].filter((folder) => folder !== undefined)
  return user !== undefined && canWrite(user) ? { all, writable: user } : { all }
}

/** Uses the outermost `node_modules`, because an inner one is part of another package, or of pnpm's store. */
function installFolder(bundle: string): string | undefined {
  const [modules] = /^.*?[\\/]node_modules(?=[\\/])/.exec(fs.realpathSync.native(bundle)) ?? []
  // The owner of the install can change our code anyway.
  const owner = fs.statSync(bundle).uid
  // A link could lead through a folder that is open to others.
  const openIn = (parent: string | undefined, name: string): string | undefined =>
    parent && open(join(parent, name), (folder) => folder === join(parent, name) && isClosed(folder, owner, false))
  // Watchers ignore `.cache`, and no release ships it.
  return openIn(openIn(modules, '.cache'), 'greenroom')
}

function userFolder(): string | undefined {
  try {
    const home = process.env['XDG_CACHE_HOME'] || join(process.getBuiltinModule('node:os').homedir(), '.cache')
    return join(home, 'greenroom')
  } catch {
    // A container's user may have no home.
    return undefined
  }
}

/** Installs share a user's cache, so a file's name has a checksum of what it stands for. */
export function cacheName(kind: 'library' | 'packages', identity: string | Buffer): string {
  return `${kind}-${crc32(identity)}`
}

/** Removes what Node has compiled for this user. That holds the source of actors' modules. */
export function removeCompiledModules(bundle: string): void {
  // A read-only install may have used the user's folder, although this one does not.
  for (const folder of [installFolder(bundle), userFolder()]) {
    if (folder === undefined || !canWrite(folder) || !fs.statSync(folder).isDirectory()) continue
    // Node makes a sub-folder for each of its versions and each user.
    const compiled = fs.readdirSync(folder).filter((name) => /^v\d+\./.test(name))
    for (const path of compiled.map((name) => join(folder, name)).filter(isOwn))
      fs.rmSync(path, { recursive: true, force: true, maxRetries: 3 })
  }
}

function isOwn(path: string): boolean {
  return process.geteuid === undefined || fs.lstatSync(path, { throwIfNoEntry: false })?.uid === process.geteuid()
}

/** Creates the folder if needed, and returns its real path if it is safe. */
function open(path: string | undefined, isSafe: (folder: string) => boolean): string | undefined {
  if (path === undefined) return undefined
  try {
    if (!fs.existsSync(path)) fs.mkdirSync(path, { recursive: true, mode: 0o755 })
    const folder = fs.realpathSync.native(path)
    return fs.statSync(folder).isDirectory() && isSafe(folder) ? folder : undefined
  } catch {
    return undefined
  }
}

function isClosedPath(folder: string): boolean {
  let isSafe = isClosed(folder, 0, false)
  for (let at = folder; at !== dirname(at); at = dirname(at)) isSafe &&= isClosed(dirname(at), 0, true)
  return isSafe
}

/** @param isAbove whether it only leads to the cache. Others cannot replace our entry in a sticky folder such as /tmp. */
function isClosed(folder: string, owner: number, isAbove: boolean): boolean {
  // Windows has access lists instead of modes, and keeps a user's folders private by default.
  if (process.geteuid === undefined) return true
  const { uid, mode } = fs.lstatSync(folder)
  const isGuarded = (mode & WRITABLE_BY_OTHERS) === 0 || (isAbove && (mode & STICKY) !== 0)
  return isGuarded && [0, owner, process.geteuid()].includes(uid)
}

function canWrite(folder: string): boolean {
  try {
    fs.accessSync(folder, fs.constants.W_OK)
    return true
  } catch {
    return false
  }
}

/** Returns undefined for a damaged file too. V8 does not check its cached code, and may crash on it. */
export function readCache(folder: string, name: string): Buffer | undefined {
  try {
    const file = fs.readFileSync(join(folder, name))
    const content = file.subarray(0, -CHECKSUM_BYTES)
    return content.length > 0 && crc32(content) === file.readUInt32BE(content.length) ? content : undefined
  } catch {
    return undefined
  }
}

/** Frees a file's bytes now, so that the next file reuses the memory. A small buffer shares its memory with others. */
export function release(content: Buffer | undefined): void {
  if (content !== undefined && content.length > Buffer.poolSize) (content.buffer as ArrayBuffer).transfer(0)
}

/** Writes atomically, because other processes may be reading, and removes the oldest files. Returns whether it could. */
export function writeCache(folder: string, name: string, content: Buffer): boolean {
  const checksum = Buffer.alloc(CHECKSUM_BYTES)
  checksum.writeUInt32BE(crc32(content))
  const aside = join(folder, `${name}.${process.pid}-${Math.random().toString(36).slice(2)}`)
  try {
    try {
      // Other users may read it, since an image is often built by root and run by another user.
      fs.writeFileSync(aside, Buffer.concat([content, checksum]), { mode: 0o644, flag: 'wx' })
      fs.renameSync(aside, join(folder, name))
    } finally {
      fs.rmSync(aside, { force: true })
    }
    const files = fs.readdirSync(folder).filter((file) => /^(library|packages)-/.test(file))
    const newest = files.map((file) => ({ file, ms: ageOf(join(folder, file)) })).toSorted((a, b) => a.ms - b.ms)
    for (const { file } of newest.slice(MAX_FILES)) fs.rmSync(join(folder, file), { force: true })
    return true
  } catch {
    return false
  }
}

/** Milliseconds between a file's last change and now, even if the clock was set back. A missing file is the oldest. */
export function ageOf(file: string): number {
  return Math.abs(Date.now() - (fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0))
}
