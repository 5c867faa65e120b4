// The areas of the product, so that a change can run its own part of the release tier.

/** A test file belongs to each area that lists a part of its path. Every file belongs to at least one. */
export const AREAS: Readonly<Record<string, readonly string[]>> = {
  entities: ['test/durable/', 'entit', 'package/tutorial'],
  deploy: [
    'deploy',
    '/ship',
    'features/code/',
    'features/hosting/',
    'package/tutorial',
    'package/recipes',
    'package/troubleshooting',
  ],
  patterns: [
    'pool',
    'service',
    'topic',
    'patterns/operators',
    'patterns/model/',
    'patterns/signals',
    'patterns/late-cancel',
    'package/patterns',
  ],
  calls: ['test/rpc/', 'test/node/', 'package/mixed-'],
  nursery: ['test/nursery/', 'test/startup/', 'hosts/placement'],
  discovery: ['test/discovery/', 'test/simulator/', 'features/joining/', 'package/many-programs'],
  hosts: ['test/hosts/', 'node/network/', 'package/transports'],
  guests: [
    'guest',
    'grant',
    'features/gateway/',
    'features/pages/',
    'test/web/',
    'package/web',
    'package/tutorial',
    'package/chat-pages',
    'package/page-servers',
  ],
  observing: ['observer', 'history', 'debug', 'chaos', 'telemetry', 'metrics', 'dashboard', 'watch'],
  command: ['test/cli/', 'command'],
  package: ['test/package/', 'startup/bundle/', 'released', 'test/deprecated'],
  project: ['test/bench/', 'test/docs/', 'examples/', 'test/scripts/', 'test/support/', 'test/testing/'],
}
