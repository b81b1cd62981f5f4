// node:dns. The node asks its own name servers, for the hosts that the grants allow.

import type { Callback } from '../core/context';
import { host } from '../core/host';
import { checkFunction, checkString, invalidValue, type NodeError, nodeError } from '../node/errors';
import { lacks } from '../node/lacking';
import { callBack, systemError } from './wire';

declare module '../core/host' {
  interface Host {
    netLookup(name: string): Promise<string[]>;
    netRecords(type: string, name: string): Promise<string[]>;
  }
}

type Address = { address: string; family: number };
type Options = { family?: number | string; all?: boolean; ttl?: boolean };

async function addresses(hostname: string, family: number, ifNone: string): Promise<Address[]> {
  checkString('hostname', hostname);
  const fail = ({ code = 'ENOTFOUND', message }: Partial<NodeError>): never => {
    throw Object.assign(systemError(code, 'getaddrinfo', `${hostname}: ${message}`), { hostname });
  };
  const texts = host.netFamily(hostname) ? [hostname] : await host.netLookup(hostname).catch(fail);
  const found = texts
    .map((address) => ({ address, family: host.netFamily(address) }))
    .filter((one) => !family || one.family === family);
  return found.length > 0 ? found : fail({ code: ifNone, message: 'it has no such address' });
}

async function lookup(name: string, given?: number | Options): Promise<Address | Address[]> {
  const { family = 0, all } = typeof given === 'number' ? { family: given } : (given ?? {});
  const found = await addresses(name, Number(`${family}`.at(-1)), 'ENOTFOUND');
  return all ? found : found[0];
}

const bare = (name: string): string => name.replace(/\.$/, '');

/** Converts the fields that records have in a zone file. */
const forms: Record<string, ((fields: string[]) => unknown) | undefined> = {
  CNAME: ([name]) => bare(name),
  NS: ([name]) => bare(name),
  PTR: ([name]) => bare(name),
  TXT: (words) => [words.join(' ')],
  MX: ([priority, name]) => ({ exchange: bare(name), priority: +priority }),
  SRV: ([priority, weight, port, name]) => ({ name: bare(name), port: +port, priority: +priority, weight: +weight }),
};

async function resolve(name: string, type = 'A', options?: Options): Promise<unknown[]> {
  if (type === 'A' || type === 'AAAA') {
    return (await addresses(name, type === 'A' ? 4 : 6, 'ENODATA')).map(({ address }) =>
      options?.ttl ? { address, ttl: 0 } : address,
    );
  }
  const form = forms[type];
  if (!form) throw invalidValue('rrtype', type);
  return (await host.netRecords(type, name)).map((record) => form(record.split(' ')));
}

const types = {
  resolve4: 'A',
  resolve6: 'AAAA',
  resolveCname: 'CNAME',
  resolveMx: 'MX',
  resolveNs: 'NS',
  resolveSrv: 'SRV',
  resolveTxt: 'TXT',
  reverse: 'PTR',
};
const queries: Record<string, Callback> = { resolve };
for (const [method, type] of Object.entries(types)) {
  queries[method] = (name, options) => {
    checkString('name', name);
    return resolve(name, type, options);
  };
}

function withCallback(query: Callback): Callback {
  const call = (...args: unknown[]): void => {
    const done = args.pop() as Callback;
    checkFunction('callback', done);
    callBack(query(...args) as Promise<Address>, (error, found) =>
      found?.address ? done(error, found.address, found.family) : done(error, found),
    );
  };
  return Object.assign(call, { [Symbol.for('nodejs.util.promisify.custom')]: query });
}

function setServers(): never {
  throw nodeError(Error, 'ERR_DNS_SET_SERVERS_FAILED', "scripts use the name servers of their node, and can't choose others");
}

function moduleWith(adapt: (query: Callback) => Callback): object {
  const methods = Object.fromEntries(Object.entries(queries).map(([name, query]) => [name, adapt(query)]));
  class Resolver {}
  const lacking = 'cancel getServers resolveAny resolveCaa resolveNaptr resolvePtr resolveSoa resolveTlsa setLocalAddress';
  Object.assign(Resolver.prototype, lacks('dns', lacking), methods, { setServers });
  const codes = 'NODATA NOTFOUND NOTIMP SERVFAIL CONNREFUSED REFUSED TIMEOUT'.split(' ').map((name) => [name, `E${name}`]);
  return {
    ...methods,
    ...Object.fromEntries(codes),
    lookup: adapt(lookup),
    Resolver,
    setServers,
    setDefaultResultOrder(): void {},
  };
}

export const promises = moduleWith((query) => query);

export default { ...moduleWith(withCallback), promises, ADDRCONFIG: 32, ALL: 16, V4MAPPED: 8 };
