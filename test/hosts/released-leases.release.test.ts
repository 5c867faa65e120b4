// Long: it waits for the leases of each release to run out.
import { ALL_RELEASES, oldestAndNewest } from '../support/released.ts'
import { describeLeasesBeside } from './support/lease-cuts.ts'

// The search has the releases between them.
for (const release of oldestAndNewest(ALL_RELEASES)) describeLeasesBeside(release)
