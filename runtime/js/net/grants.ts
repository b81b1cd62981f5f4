// What the grants allow.

import { host as node } from '../core/host';
import type { Target } from './socket';

declare module '../core/host' {
  interface Host {
    /** Returns a capability.Reach, or -1. */
    netReach(grant: 'tcp' | 'http', host: string, port: string): number;
  }
}

const reachPublic = 0;

/** Reports whether the grant tcp allows a server, at each address at which the grant http allows it. */
export function mayConnect({ host, port }: Target): boolean {
  return node.netReach('tcp', host!, `${port}`) >= Math.max(reachPublic, node.netReach('http', host!, `${port}`));
}
