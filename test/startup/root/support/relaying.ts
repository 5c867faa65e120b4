import type { MeshOptions } from '../../../../index.ts'

/** A DNS name counts as an address for other hosts, so a root with these options relays for its children. */
export const RELAYING = {
  mesh: 'uptime',
  listen: ['/dns4/localhost/tcp/0'],
  announce: ['/dns4/localhost/tcp/4001'],
} satisfies MeshOptions
