// net.BlockList and net.SocketAddress.

import { host } from '../core/host';
import { checkInteger, checkString, invalidType, invalidValue, nodeError } from '../node/errors';
import { URL } from '../url';

declare module '../core/host' {
  interface Host {
    netAddress(address: string): [text: string, hex: string];
  }
}

type Family = 'ipv4' | 'ipv6';

/** Each address as a number. One of IPv4 has the number of its form in IPv6, ::ffff:a.b.c.d. */
const numbers = new WeakMap<object, bigint>();

export class SocketAddress {
  readonly #fields: { address: string; port: number; family: Family; flowlabel: number };

  constructor(options: { address?: unknown; port?: unknown; family?: unknown; flowlabel?: unknown } = {}) {
    if (typeof options !== 'object' || options === null) throw invalidType('options', 'object', options);
    const family = `${options.family ?? 'ipv4'}`.toLowerCase();
    if (family !== 'ipv4' && family !== 'ipv6') throw invalidValue('options.family', options.family);
    const { address = family === 'ipv4' ? '127.0.0.1' : '::', port = 0, flowlabel = 0 } = options;
    checkString('options.address', address);
    checkInteger('options.flowlabel', flowlabel, 0, 2 ** 32 - 1);
    if (!/^\d+$/.test(`${port}`) || Number(port) > 65535)
      throw nodeError(RangeError, 'ERR_SOCKET_BAD_PORT', `options.port should be >= 0 and < 65536. Received ${port}.`);
    if (`ipv${host.netFamily(address)}` !== family) throw nodeError(Error, 'ERR_INVALID_ADDRESS', 'Invalid socket address');
    const [text, hex] = host.netAddress(address);
    numbers.set(this, BigInt(`0x${hex}`));
    this.#fields = { address: text, port: Number(port), family, flowlabel: family === 'ipv4' ? 0 : flowlabel };
  }

  static isSocketAddress(value: unknown): value is SocketAddress {
    return numbers.has(value as object);
  }

  static parse(input: unknown): SocketAddress | undefined {
    checkString('input', input);
    const url = URL.parse(`http://${input}`);
    const address = url?.hostname.replace(/^\[|\]$/g, '') ?? '';
    const family = host.netFamily(address);
    return family ? new SocketAddress({ address, port: Number(url?.port), family: `ipv${family}` }) : undefined;
  }

  get address(): string {
    return this.#fields.address;
  }

  get port(): number {
    return this.#fields.port;
  }

  get family(): Family {
    return this.#fields.family;
  }

  get flowlabel(): number {
    return this.#fields.flowlabel;
  }

  toJSON(): object {
    return { ...this.#fields };
  }
}

function addressOf(name: string, address: unknown, family: unknown = 'ipv4'): SocketAddress {
  if (SocketAddress.isSocketAddress(address)) return address;
  checkString(name, address);
  checkString('family', family);
  return new SocketAddress({ address, family });
}

const numberOf = (address: SocketAddress): bigint => numbers.get(address)!;
const labelOf = (address: SocketAddress): string => (address.family === 'ipv4' ? 'IPv4' : 'IPv6');

export class BlockList {
  /** The newest comes first. */
  readonly #rules: { text: string; first: bigint; last: bigint; skipsIPv4?: boolean }[] = [];

  static isBlockList(value: unknown): boolean {
    return typeof value === 'object' && value !== null && #rules in value;
  }

  addAddress(address: unknown, family?: unknown): void {
    const one = addressOf('address', address, family);
    this.#rules.unshift({ text: `Address: ${labelOf(one)} ${one.address}`, first: numberOf(one), last: numberOf(one) });
  }

  addRange(start: unknown, end: unknown, family?: unknown): void {
    const [from, to] = [addressOf('start', start, family), addressOf('end', end, family)];
    if (numberOf(from) > numberOf(to)) throw invalidValue('start', from.address);
    const text = `Range: ${labelOf(from)} ${from.address}-${to.address}`;
    const [first, last] = [numberOf(from), numberOf(to)];
    this.#rules.unshift({ text, first, last, skipsIPv4: first >> 32n !== 0xffffn || last >> 32n !== 0xffffn });
  }

  addSubnet(network: unknown, prefix: unknown, family?: unknown): void {
    const address = addressOf('network', network, family);
    const bits = address.family === 'ipv4' ? 32 : 128;
    checkInteger('prefix', prefix, 0, bits);
    const hosts = (1n << BigInt(bits - prefix)) - 1n;
    const text = `Subnet: ${labelOf(address)} ${address.address}/${prefix}`;
    this.#rules.unshift({ text, first: numberOf(address) & ~hosts, last: numberOf(address) | hosts });
  }

  check(address: unknown, family: unknown = 'ipv4'): boolean {
    if (!SocketAddress.isSocketAddress(address)) {
      checkString('address', address);
      checkString('family', family);
      if (`ipv${host.netFamily(address)}` !== family.toLowerCase()) return false;
    }
    const one = addressOf('address', address, family);
    const number = numberOf(one);
    return this.#rules.some((rule) => rule.first <= number && number <= rule.last && !(rule.skipsIPv4 && one.family === 'ipv4'));
  }

  get rules(): string[] {
    return this.#rules.map((rule) => rule.text);
  }

  toJSON(): string[] {
    return this.rules;
  }

  fromJSON(data: string | string[]): void {
    for (const rule of typeof data === 'string' ? (JSON.parse(data) as string[]) : data) {
      const [kind, family, first, second] = rule.split(/:? |[-/]/);
      if (kind === 'Address') this.addAddress(first, family);
      else if (kind === 'Range') this.addRange(first, second, family);
      else if (kind === 'Subnet') this.addSubnet(first, Number(second), family);
    }
  }
}
