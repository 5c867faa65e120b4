// Long: it waits for the leases of each release to run out.
import { ALL_RELEASES } from '../support/released.ts'
import { describeLeasesBeside } from './support/lease-cuts.ts'

// The oldest release and the newest. The search has those between them.
describeLeasesBeside(ALL_RELEASES[0]!)
describeLeasesBeside(ALL_RELEASES.at(-1)!)
