import { type Access, LedgerKeeper } from '../../discovery/admission/ledger-keeper.ts'
import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import { AddressBook } from '../../discovery/seeds/address-book.ts'
import { redialKnownRoots } from '../../discovery/seeds/redial-known-roots.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'

/** Keeps the stored ledger (secrets and bans) and the address book of a named mesh up to date, and redials the book's roots. */
export function namedMesh(files: MeshFiles): FeatureHooks {
  return {
    async beforeJoin(runtime) {
      const { network, self, scope, discovery } = runtime
      const { identity, secrets } = runtime.options
      const onChange = (access: Access): void => runtime.shareAccess(access)
      const keeper = await LedgerKeeper.start({ network, identity, self, scope, secrets, discovery, files, onChange })
      runtime.atEnd(() => keeper.close())
      const book = await AddressBook.open({ path: files.addresses, discovery, rendezvous: files.rendezvous })
      runtime.atEnd(() => book.close())
      runtime.atEnd(redialKnownRoots({ network, discovery, book }))
    },
  }
}
