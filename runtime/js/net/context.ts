// The settings of TLS. Each one that restricts a connection takes effect, or causes an error.

import { host } from '../core/host';
import { loadModule } from '../core/modules';
import { Buffer } from '../node/buffer';
import { nodeError } from '../node/errors';
import process from '../node/process';
import { pemOf } from './certificate';
import type { Security } from './wire';

export interface ContextOptions {
  ca?: unknown;
  cert?: unknown;
  key?: unknown;
  minVersion?: string;
  maxVersion?: string;
  secureProtocol?: string;
  secureOptions?: number;
  ciphers?: string;
  ecdhCurve?: string;
}

/** It selects all ciphers of the node. */
const allCiphers = 'TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256:HIGH:!aNULL';

/** Apps change these through node:tls. */
export const defaults = { DEFAULT_MIN_VERSION: 'TLSv1.2', DEFAULT_MAX_VERSION: 'TLSv1.3', DEFAULT_CIPHERS: allCiphers };

const lacking = ['pfx', 'crl', 'sigalgs', 'pskCallback', 'requestOCSP', 'clientCertEngine', 'privateKeyEngine'];
const versions = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'];
/** The node's versions, with the bits of secureOptions that turn them off. */
const offBits: Record<string, number> = { 'TLSv1.2': 1 << 27, 'TLSv1.3': 1 << 29 };

export class SecureContext {
  /** A member is empty unless it differs from what the node does anyway. */
  readonly context: Partial<Security>;

  constructor(options: ContextOptions = {}) {
    const name = lacking.find((one) => Reflect.get(options, one));
    const advice = name === 'pfx' ? 'give cert and key in PEM' : 'remove it';
    if (name) throw nodeError(TypeError, 'ERR_OPTION_NOT_IMPLEMENTED', `wasmatrix lacks the option ${name} of TLS; ${advice}`);
    const { ca, cert, key, ecdhCurve } = options;
    const list = options.ciphers || defaults.DEFAULT_CIPHERS;
    const ciphers = list === allCiphers ? '' : list;
    const only = onlyVersion(options);
    const curves = ecdhCurve === 'auto' ? '' : ecdhCurve;
    const roots = ca && pem(ca) !== listedRoots?.join('\n') ? pem(ca) : '';
    this.context = { roots, cert: pem(cert), key: pem(key), minVersion: only, maxVersion: only, ciphers, curves };
  }
}

function pem(given: unknown): string {
  return [given || []]
    .flat()
    .map((one) => Buffer.from(Object(one).pem ?? one).toString())
    .join('\n');
}

/** Returns undefined if the options allow both of the node's versions. */
function onlyVersion(options: ContextOptions): string | undefined {
  const { minVersion, maxVersion, secureProtocol, secureOptions = 0 } = options;
  const wrong = (text: string): Error => nodeError(TypeError, 'ERR_TLS_INVALID_PROTOCOL_VERSION', text);
  const method = secureProtocol?.replace(/(_client|_server)?_method$/, '').replace('_', '.');
  const fixed = method === 'TLS' || method === 'SSLv23' ? undefined : method;
  const [least, most] = [
    fixed || minVersion || defaults.DEFAULT_MIN_VERSION,
    fixed || maxVersion || defaults.DEFAULT_MAX_VERSION,
  ];
  for (const one of [least, most])
    if (!versions.includes(one)) throw wrong(`${one} is not a version of TLS: use TLSv1.2 or TLSv1.3`);
  const allowed = Object.keys(offBits).filter((one) => one >= least && one <= most && !(secureOptions & offBits[one]));
  if (allowed.length === 0) throw wrong('wasmatrix has only TLSv1.2 and TLSv1.3: allow one of them');
  return allowed.length === 1 ? allowed[0] : undefined;
}

let listedRoots: readonly string[] | undefined;

/** Returns the roots that the node trusts. */
export function rootCertificates(): readonly string[] {
  try {
    listedRoots ??= Object.freeze([...new Set(host.netRoots().map(pemOf))]);
  } catch (error) {
    listedRoots = Object.freeze([]);
    process.emitWarning(`tls.rootCertificates is empty: ${(error as Error).message}`);
  }
  return listedRoots;
}

let extra: string | undefined;

/** Returns the certificates that NODE_EXTRA_CA_CERTS names. As in Node.js, a missing file causes a warning. */
export function extraRoots(): string {
  const path = process.env.NODE_EXTRA_CA_CERTS;
  if (!path) return '';
  try {
    extra ??= `${(loadModule('node:fs') as { readFileSync(path: string): unknown }).readFileSync(path)}`;
  } catch (error) {
    extra = '';
    process.emitWarning(`NODE_EXTRA_CA_CERTS is ignored: ${(error as Error).message}`);
  }
  return extra;
}
