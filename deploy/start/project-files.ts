import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { decodeLoosely } from '../../node/input/decode-text.ts'
import { ancestorsOf, isFile, isRecord, type PackageJson, parseObject } from '../../features/code/scan/resolver.ts'

/** A file's text. It is empty if there is no such file. */
export function readText(file: string): string {
  return isFile(file) ? decodeLoosely(readFileSync(file)) : ''
}

/** A field of a JSON object, if it holds text. */
export function setting(object: unknown, name: string): string | undefined {
  const value = isRecord(object) ? object[name] : undefined
  return typeof value === 'string' ? value.trim() : undefined
}

export function readPackage(folder: string): PackageJson {
  const file = join(folder, 'package.json')
  if (!isFile(file))
    throw new InvalidArgument(`${folder} has no package.json: give the project's folder, or run 'npm init' there`)
  const manifest = parseObject(readText(file))
  if (manifest === undefined) throw new InvalidArgument(`${file} is not a JSON object: correct its syntax`)
  return manifest
}

export function scriptOf(folder: string, name: string): string | undefined {
  return setting(readPackage(folder)['scripts'], name)
}

/** Whether an installed package has this command. */
export function hasCommand(folder: string, name: string): boolean {
  return ancestorsOf(folder).some((each) => isFile(join(each, 'node_modules', '.bin', name)))
}
