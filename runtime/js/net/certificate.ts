// Certificates as the plain objects of getPeerCertificate.

import { host } from '../core/host';
import type { Bytes } from '../crypto/host';
import { Buffer } from '../node/buffer';
import type { Certificate } from './identity';

function fingerprint(hash: string, der: Bytes): string {
  return Buffer.from(host.cryptoDigest(hash, der))
    .toString('hex')
    .toUpperCase()
    .replace(/..(?!$)/g, '$&:');
}

/** An attribute that occurs several times becomes an array. */
function byName(attributes: [string, string][]): Record<string, string | string[]> {
  const all: Record<string, string | string[]> = {};
  for (const [name, value] of attributes) all[name] = name in all ? [all[name], value].flat() : value;
  return all;
}

export function plainCertificate(der: Bytes, fields = host.cryptoCertificate(der)) {
  return {
    subject: byName(fields.subject),
    issuer: byName(fields.issuer),
    subjectaltname: fields.altNames,
    ca: fields.ca,
    pubkey: Buffer.from(fields.pubkey, 'base64'),
    valid_from: fields.validFrom,
    valid_to: fields.validTo,
    fingerprint: fingerprint('SHA-1', der),
    fingerprint256: fingerprint('SHA-256', der),
    fingerprint512: fingerprint('SHA-512', der),
    ...(fields.usages && { ext_key_usage: fields.usages }),
    serialNumber: fields.serial,
    raw: Buffer.from(der),
  };
}

/** Returns the first certificate of a chain. If detailed, each has its issuerCertificate, and a root has itself. */
export function peerCertificate(chain: Bytes[], detailed = false): Certificate {
  const leaf: Certificate = plainCertificate(chain[0]);
  for (let [last, n] = [leaf, 0]; detailed; n++) {
    if (!chain[n + 1] || !host.cryptoNamesIssuer(chain[n], chain[n + 1])) {
      if (host.cryptoNamesIssuer(chain[n], chain[n])) last.issuerCertificate = last;
      break;
    }
    last.issuerCertificate = plainCertificate(chain[n + 1]);
    last = last.issuerCertificate;
  }
  return leaf;
}

/** Returns a certificate in PEM, without a line break at its end. */
export function pemOf(der: Bytes): string {
  return `-----BEGIN CERTIFICATE-----\n${der.toBase64().replace(/.{1,64}/g, '$&\n')}-----END CERTIFICATE-----`;
}
