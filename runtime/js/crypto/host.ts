// The functions of functions.go. Hashes have names such as SHA-256, and lengths are in bytes.

import '../core/host';

export type Curve = 'P-256' | 'P-384' | 'P-521' | 'Ed25519' | 'X25519';

/** A public key, or a private one with its public key. Only RSA has bits and an exponent. */
export type Described = [kind: Curve | 'RSA', spki: Bytes, pkcs8: Bytes | undefined, bits?: number, exponent?: number];

export type KeyFormat = 'spki' | 'pkcs8' | 'pkcs1-public' | 'pkcs1-private' | 'sec1' | 'certificate';

export type Bytes = Uint8Array;

export interface CertificateFields {
  subject: [name: string, value: string][];
  issuer: [name: string, value: string][];
  /** As in "DNS:example.com, IP Address:192.0.2.1". */
  altNames: string;
  validFrom: string;
  validTo: string;
  serial: string;
  ca: boolean;
  usages: string[] | null;
  /** In base64. */
  pubkey: string;
}

declare module '../core/host' {
  interface Host {
    cryptoRandom(into: Bytes): void;
    cryptoUUID(): string;
    cryptoEqual(a: Bytes, b: Bytes): boolean;

    /** With a key, it returns the HMAC. With a state, the data follows that of the state. */
    cryptoDigest(hash: string, data: Bytes, key?: Bytes, state?: Bytes): Bytes;
    /** Returns a state. */
    cryptoHashUpdate(hash: string, data: Bytes, key?: Bytes, state?: Bytes): Bytes;
    /** Returns a state, or with a length, the result. */
    cryptoShake(hash: string, data: Bytes, state?: Bytes, length?: number): Bytes;
    cryptoPBKDF2(hash: string, password: Bytes, salt: Bytes, iterations: number, length: number): Bytes;
    cryptoHKDF(hash: string, key: Bytes, salt: Bytes, info: Bytes, length: number): Bytes;
    cryptoScrypt(password: Bytes, salt: Bytes, N: number, r: number, p: number, length: number): Bytes;

    // These three change the data in place.
    cryptoECB(key: Bytes, data: Bytes, encrypt: boolean): void;
    cryptoCBC(key: Bytes, iv: Bytes, data: Bytes, encrypt: boolean): void;
    cryptoCTR(key: Bytes, counter: Bytes, counterBits: number, offset: number, data: Bytes): void;
    // The tag follows the encrypted data.
    cryptoSealGCM(key: Bytes, iv: Bytes, additional: Bytes, data: Bytes, tagLength: number): Bytes;
    cryptoOpenGCM(key: Bytes, iv: Bytes, additional: Bytes, data: Bytes, tagLength: number): Bytes;
    /** Returns the counter of the first block, which has 32 bits. */
    cryptoCounterGCM(key: Bytes, iv: Bytes): Bytes;
    cryptoWrap(key: Bytes, data: Bytes): Bytes;
    cryptoUnwrap(key: Bytes, data: Bytes): Bytes;

    cryptoGenerateRSA(bits: number, exponent: number): Described;
    cryptoGenerateCurve(curve: string): Described;
    cryptoImport(format: KeyFormat, der: Bytes): Described;
    cryptoImportPoint(curve: string, point: Bytes): Described;
    /** Takes JSON whose members are all strings. */
    cryptoImportJWK(json: string): Described;
    cryptoExport(from: KeyFormat, der: Bytes, to: 'raw' | 'pkcs1' | 'sec1'): Bytes;
    cryptoExportJWK(from: KeyFormat, der: Bytes): Record<string, string>;

    cryptoCertificate(der: Bytes): CertificateFields;
    cryptoVerifyCertificate(der: Bytes, spki: Bytes): boolean;
    cryptoNamesIssuer(der: Bytes, issuer: Bytes): boolean;

    // With a salt, these two use PSS. A salt of -1 is the longest in cryptoSignRSA, and any in cryptoVerifyRSA.
    cryptoSignRSA(pkcs8: Bytes, hash: string, digest: Bytes, salt: number | undefined): Bytes;
    cryptoVerifyRSA(spki: Bytes, hash: string, digest: Bytes, salt: number | undefined, signature: Bytes): boolean;
    cryptoEncryptRSA(spki: Bytes, hash: string, label: Bytes, data: Bytes): Bytes;
    cryptoDecryptRSA(pkcs8: Bytes, hash: string, label: Bytes, data: Bytes): Bytes;
    cryptoSignECDSA(pkcs8: Bytes, digest: Bytes, asDER: boolean): Bytes;
    cryptoVerifyECDSA(spki: Bytes, digest: Bytes, signature: Bytes, asDER: boolean): boolean;
    cryptoSignEd25519(pkcs8: Bytes, data: Bytes): Bytes;
    cryptoVerifyEd25519(spki: Bytes, data: Bytes, signature: Bytes): boolean;
    cryptoAgree(pkcs8: Bytes, spki: Bytes): Bytes;
  }
}
