// The class X509Certificate of node:crypto.

import { host } from '../core/host';
import type { Bytes, CertificateFields } from '../crypto/host';
import { pemOf, plainCertificate } from '../net/certificate';
import { covers } from '../net/identity';
import { absent, input, string } from '../node/crypto_args';
import { createPublicKey, KeyObject, keyObject, pairOf } from '../node/crypto_keys';
import { decode, encode } from '../node/encodings';
import { invalidType, invalidValue } from '../node/errors';
import { URL } from '../url';

type NameOptions = { subject?: string; wildcards?: boolean; partialWildcards?: boolean };

function derOf(given: Bytes): Bytes {
  const [, rest] = decode(given, 'latin1').split('-----BEGIN CERTIFICATE-----', 2);
  return given[0] === 0x30 || rest === undefined ? new Uint8Array(given) : encode(rest.split('-', 1)[0], 'base64');
}

/** Escapes values as OpenSSL does, so that a value can't read as further attributes. */
function lines(attributes: [string, string][]): string | undefined {
  const hex = (control: string): string => `\\${control.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;
  const escaped = (value: string): string => value.replace(/[,+"\\<>;]|^[ #]| $/g, '\\$&').replace(/[^ -~\x80-\uffff]/g, hex);
  return attributes.map(([name, value]) => `${name}=${escaped(value)}`).join('\n') || undefined;
}

function checkKey(name: string, key: unknown, type: string): void {
  if (!(key instanceof KeyObject)) throw invalidType(name, 'a KeyObject', key);
  if (key.type !== type) throw invalidValue(name, key);
}

class X509Certificate {
  readonly #der: Bytes;
  readonly #fields: CertificateFields;

  constructor(given: unknown) {
    this.#der = derOf(input('buffer', given));
    this.#fields = host.cryptoCertificate(this.#der);
  }

  get raw(): Uint8Array {
    return this.toLegacyObject().raw;
  }

  get subject(): string | undefined {
    return lines(this.#fields.subject);
  }

  get issuer(): string | undefined {
    return lines(this.#fields.issuer);
  }

  get subjectAltName(): string | undefined {
    return this.#fields.altNames || undefined;
  }

  get infoAccess(): never {
    throw absent('infoAccess of X509Certificate');
  }

  get validFrom(): string {
    return this.#fields.validFrom;
  }

  get validTo(): string {
    return this.#fields.validTo;
  }

  get validFromDate(): Date {
    return new Date(this.validFrom);
  }

  get validToDate(): Date {
    return new Date(this.validTo);
  }

  get fingerprint(): string {
    return this.toLegacyObject().fingerprint;
  }

  get fingerprint256(): string {
    return this.toLegacyObject().fingerprint256;
  }

  get fingerprint512(): string {
    return this.toLegacyObject().fingerprint512;
  }

  get serialNumber(): string {
    return this.#fields.serial;
  }

  get ca(): boolean {
    return this.#fields.ca;
  }

  get keyUsage(): string[] | undefined {
    return this.#fields.usages?.slice();
  }

  get publicKey(): KeyObject {
    return keyObject({ type: 'public', pair: host.cryptoImport('certificate', this.#der) });
  }

  checkHost(name: unknown, options: NameOptions = {}): string | undefined {
    const lacking = ['multiLabelWildcards', 'singleLabelSubdomains'].find((option) => Reflect.get(options, option));
    if (lacking) throw absent(`option ${lacking} of checkHost`);
    const wanted = string('name', name);
    const isAllowed = (pattern: string): boolean =>
      !pattern.includes('*') || (options.wildcards !== false && (options.partialWildcards !== false || pattern.startsWith('*.')));
    return this.#names('DNS:', 'CN', options).find((pattern) => isAllowed(pattern) && covers(pattern, wanted));
  }

  checkEmail(address: unknown, options: NameOptions = {}): string | undefined {
    const normal = (text: string): string => text.replace(/@[^@]*$/, (domain) => domain.toLowerCase());
    const wanted = string('email', address);
    return this.#names('email:', 'emailAddress', options).map(normal).includes(normal(wanted)) ? wanted : undefined;
  }

  checkIP(address: unknown): string | undefined {
    const wanted = string('ip', address);
    if (!host.netFamily(wanted)) throw invalidValue('ip', wanted);
    const normal = (ip: string): string => (ip.includes(':') ? new URL(`http://[${ip}]`).host : ip);
    return this.#names('IP Address:', '', {}).map(normal).includes(normal(wanted)) ? wanted : undefined;
  }

  checkIssued(issuer: unknown): boolean {
    if (!(issuer instanceof X509Certificate)) throw invalidType('otherCert', 'an X509Certificate', issuer);
    return host.cryptoNamesIssuer(this.#der, issuer.#der);
  }

  checkPrivateKey(key: unknown): boolean {
    checkKey('privateKey', key, 'private');
    return this.publicKey.equals(createPublicKey(key));
  }

  verify(key: unknown): boolean {
    checkKey('publicKey', key, 'public');
    return host.cryptoVerifyCertificate(this.#der, pairOf(key, 'public')[1]);
  }

  toLegacyObject(): ReturnType<typeof plainCertificate> {
    return plainCertificate(this.#der, this.#fields);
  }

  toString(): string {
    return `${pemOf(this.#der)}\n`;
  }

  toJSON(): string {
    return this.toString();
  }

  /** Returns the alternative names of a kind. By default, the subject counts only if there are none. */
  #names(kind: string, attribute: string, { subject = 'default' }: NameOptions): string[] {
    const entries = this.#fields.altNames.split(', ');
    const names = entries.filter((entry) => entry.startsWith(kind)).map((entry) => entry.slice(kind.length));
    if (subject === 'never' || (subject !== 'always' && names.length > 0)) return names;
    return [...names, ...this.#fields.subject.filter(([name]) => name === attribute).map(([, value]) => value)];
  }
}

export default { X509Certificate };
