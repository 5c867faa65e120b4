import { ALL_RELEASES } from '../support/released.ts'
import { describeLeasesBeside } from './support/lease-cuts.ts'

for (const release of ALL_RELEASES.slice(1, -1)) describeLeasesBeside(release)
