import { badOption } from '../kit/command-error.ts'
import { currentIo } from '../kit/io.ts'
import { readEnv } from '../../node/input/environment.ts'
import { readStoreUrl } from '../../durable/store/store-url.ts'

/**
 * The checked URL of `--store`, or else of `GREENROOM_STORE`.
 *
 * @throws CommandError `BAD_OPTION` if the flag has a password
 */
export function givenStore(flag: string | undefined): string | undefined {
  if (flag === undefined) {
    const variable = readEnv('GREENROOM_STORE', currentIo().env)
    return variable && readStoreUrl(variable, 'GREENROOM_STORE')
  }
  const names = [...new URLSearchParams(/\?(.*)/s.exec(flag)?.[1]).keys()]
  if (/\/\/[^/:]*:.+@/s.test(flag) || names.some((name) => /password/i.test(name)))
    throw badOption(
      '--store must not have a password, because other users can read command lines: put the URL in GREENROOM_STORE, or the password in PGPASSWORD',
    )
  return readStoreUrl(flag, '--store')
}
