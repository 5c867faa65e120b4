import type { KnownMutation } from '../mutants/known-mutation.ts'
import { randomReplicas } from './play.ts'
import { loneCaller, orderlyRollout, outdatedCandidate } from './scenarios.ts'

const voting = { file: 'leases/replicas.ts', scenario: randomReplicas }
const counting = { file: 'leases/tally.ts', scenario: randomReplicas }

/** Each rule of `replicas`, turned off. */
export const replicaMutations: readonly KnownMutation[] = [
  {
    ...voting,
    rule: 'a new caller abstains',
    find: 'now < voter.since + promiseMs(longerProfile(state.profile, holders))',
    replace: 'false',
    seed: 1,
  },
  {
    ...voting,
    rule: 'a voter backs one holder at a time',
    find: 'order > 0 && now < voter.boundUntil',
    replace: 'false',
    seed: 7,
  },
  {
    ...voting,
    rule: 'a promise outlasts the lease',
    find: 'voter.boundUntil = now + promiseMs(holders)',
    replace: 'voter.boundUntil = now + holders.claimRenew',
    seed: 10,
  },
  {
    ...voting,
    rule: 'a voter backs no lower token',
    find: 'if (order < 0) return',
    replace: '',
    scenario: outdatedCandidate,
    seed: 0,
  },
  {
    ...voting,
    rule: 'the holder counts its lease from its request',
    find: 'const until = backedAt +',
    replace: 'const until = step.now +',
    seed: 1,
  },
  {
    ...counting,
    rule: 'only a release frees the voters',
    find: 'releases.find((fence) => isSameFence(fence, replica?.backs?.fence))',
    replace: 'replica?.backs?.fence',
    seed: 7,
  },
  {
    ...voting,
    rule: 'a release frees the voters',
    find: 'voter.boundUntil = -Infinity',
    replace: 'void 0',
    scenario: orderlyRollout,
    seed: 0,
  },
  {
    ...voting,
    rule: 'a candidate without a majority gives up',
    find: 'replica.until = now + state.profile.claimLease',
    replace: '',
    scenario: outdatedCandidate,
    seed: 0,
  },
  {
    ...voting,
    rule: 'only the candidate counts its votes',
    find: ' || !isSameFence(asks.fence, claim.fence)',
    replace: '',
    seed: 0,
  },
  {
    ...voting,
    rule: 'a candidate does not hold the name',
    find: 'isBacked: false',
    replace: 'isBacked: true',
    seed: 1,
  },
  {
    ...voting,
    rule: 'a holder without new votes loses the name',
    find: 'replica.isBacked ? Math.max(replica.until, until) : until',
    replace: 'Infinity',
    seed: 1,
  },
  {
    ...counting,
    rule: 'the work needs more than half of the votes',
    find: '[majority(replicas) - 1]',
    replace: '[Math.max(0, majority(replicas) - 2)]',
    seed: 1,
  },
  {
    ...counting,
    rule: 'a vote counts only for its holder',
    find: ' && isSameFence(backs.fence, asks?.fence)',
    replace: '',
    seed: 1,
  },
  {
    ...counting,
    rule: 'an actor has one vote',
    find: 'votes.set(party, backs.at)',
    replace: 'votes.set({ ...party }, backs.at)',
    seed: 1,
  },
  {
    ...counting,
    rule: 'a minority gets no candidate',
    find: 'return callers >= majority(replicas)',
    replace: 'return true',
    scenario: loneCaller,
    seed: 0,
  },
]
