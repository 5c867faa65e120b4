/** A second address of the loopback interface. Only Linux has 127.0.0.2, and there a container may lack IPv6. */
export const SECOND_LOOPBACK: string = process.platform === 'linux' ? '127.0.0.2' : '::1'

/** Multiaddrs for a free port at both addresses. */
export const BOTH_LOOPBACKS: string[] = [
  '/ip4/127.0.0.1/tcp/0',
  `/ip${process.platform === 'linux' ? 4 : 6}/${SECOND_LOOPBACK}/tcp/0`,
]
