import { defineBuiltin, returns } from '../../rpc/functions/define-builtin.ts'
import type { BannedMember } from '../records/ban.ts'

/** Returns `BannedMember[]`. Only roots store bans. */
export const BANS = defineBuiltin({
  name: 'bans',
  needs: 'membership or see',
  args: [],
  result: returns<BannedMember[]>(),
})
