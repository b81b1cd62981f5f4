// What the grants allow, and what happens to options that can't take effect.

import { host as node } from '../core/host';
import { URL } from '../url';
import type { Target } from './socket';

declare module '../core/host' {
  interface Host {
    /** Returns a capability.Reach, or -1. */
    netReach(grant: 'tcp' | 'http', host: string, port: string): number;
    netFirstWarning(warning: number): boolean;
  }
}

const [reachPublic, reachPrivate] = [0, 1];

/** Reports whether the grant tcp allows a server, at each address at which the grant http allows it. */
export function mayConnect({ host, port }: Target): boolean {
  return node.netReach('tcp', host!, `${port}`) >= Math.max(reachPublic, node.netReach('http', host!, `${port}`));
}

/** Reports whether the grant http allows a header Host. The provider enforces this: see capability/http/hop.go. */
export function mayName(site: string, protocol: string, { host, port }: Target): boolean {
  const url = URL.parse(`${protocol}//${site}`);
  if (!url) return false;
  const name = url.hostname.replace(/^\[|]$/g, '');
  if (name === host!.toLowerCase()) return true;
  if (node.netFamily(host!) && node.netReach('http', host!, `${port}`) >= reachPrivate) return true;
  return node.netReach('http', name, url.port || (protocol === 'https:' ? '443' : '80')) >= reachPublic;
}

/** Version 0.4 ignores these, so its scripts must not fail because of them. It has no projects. */
const ignorable = `Host servername ALPNProtocols key ciphers ecdhCurve minVersion maxVersion secureProtocol secureOptions
sigalgs pskCallback requestOCSP clientCertEngine privateKeyEngine localAddress localPort blockList`.match(/\w+/g)!;
const { project } = node.settings();

/** Reports whether the script goes on without an option. If so, the log gets one warning. */
export function ignores(option: string, reason = 'wasmatrix lacks it'): boolean {
  const warning = ignorable.indexOf(option);
  if (project || warning < 0) return false;
  if (node.netFirstWarning(warning))
    node.print(2, `Warning: the ${option === 'Host' ? 'header' : 'option'} ${option} is ignored: ${reason}`);
  return true;
}
