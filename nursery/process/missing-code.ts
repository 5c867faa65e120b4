// Recognises an import that fails because a file, package, export or namespace is missing.
import { InvalidArgument } from '../../node/errors/errors.ts'

const MISSING_CODE = /^(ERR_)?MODULE_NOT_FOUND$|^ERR_PACKAGE_(PATH_NOT_EXPORTED|IMPORT_NOT_DEFINED)$/
/** Node's words for a missing export. That is a SyntaxError without a code. */
const MISSING_EXPORT = /does not provide an export named|^Named export .* not found/
/** The last release sends no `missingNamespace`, and decides by these words. Do not reword them. */
const MISSING_NAMESPACE = 'it does not expose '

/** The error of a module that lacks a namespace. @param what names the namespace, and may go on with the cure */
export function missingNamespace(what: string): InvalidArgument {
  return Object.assign(new InvalidArgument(MISSING_NAMESPACE + what), { missingNamespace: true })
}

export function isMissingCode(error: NodeJS.ErrnoException): boolean {
  const { code, message } = error
  if ('missingNamespace' in error || (typeof code === 'string' && MISSING_CODE.test(code))) return true
  return MISSING_EXPORT.test(message) || message.startsWith(MISSING_NAMESPACE)
}
