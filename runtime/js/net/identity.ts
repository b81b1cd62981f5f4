// tls.checkServerIdentity. The node checks the name itself, unless the app has a function of its own.

import { host } from '../core/host';
import { nodeError } from '../node/errors';

export type Certificate = { subjectaltname?: string; subject?: { CN?: string | string[] }; issuerCertificate?: Certificate };

export function checkServerIdentity(given: string, cert: Certificate): Error | undefined {
  const name = `${given}`.replace(/\.$/, '');
  const reason = mismatch(name, cert);
  if (!reason) return undefined;
  const error = nodeError(Error, 'ERR_TLS_CERT_ALTNAME_INVALID', `Hostname/IP does not match certificate's altnames: ${reason}`);
  return Object.assign(error, { reason, host: name, cert });
}

/** Returns why a certificate isn't valid for a name, or undefined. */
function mismatch(name: string, { subjectaltname = '', subject }: Certificate): string | undefined {
  const entries = subjectaltname.split(', ');
  const after = (kind: string): string[] => entries.filter((one) => one.startsWith(kind)).map((one) => one.slice(kind.length));
  if (host.netFamily(name)) {
    const addresses = after('IP Address:');
    const isListed = addresses.some((one) => one.toLowerCase() === name.toLowerCase());
    const wellFormed = addresses.filter((one) => host.netFamily(one));
    return isListed ? undefined : `IP: ${name} is not in the cert's list: ${wellFormed.join(', ')}`;
  }
  const names = after('DNS:');
  if (names.length === 0 && !subject?.CN) return 'Cert does not contain a DNS name';
  const patterns = names.length > 0 ? names : [subject?.CN ?? []].flat();
  if (patterns.some((pattern) => covers(pattern, name))) return undefined;
  return `Host: ${name}. is not ${names.length > 0 ? `in the cert's altnames: ${subjectaltname}` : `cert's CN: ${patterns}`}`;
}

/** One wildcard can stand for a part of the first label, if two labels follow. */
export function covers(pattern: string, name: string): boolean {
  if (/[^!-~]/.test(pattern + name)) return false; // toLowerCase turns some other letters into ASCII
  const [first, ...domain] = pattern.toLowerCase().replace(/\.$/, '').split('.');
  const [label, ...rest] = name.toLowerCase().split('.');
  if (!first || domain.includes('') || domain.join('.') !== rest.join('.')) return false;
  if (!first.includes('*') || first.includes('xn--')) return first === label;
  const [start, end, ...more] = first.split('*');
  if (more.length > 0 || domain.length < 2 || label === '') return false;
  return label.startsWith(start) && label.slice(start.length).endsWith(end);
}
