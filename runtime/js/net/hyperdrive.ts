// The binding Hyperdrive. It describes a server, to which the driver connects by itself.

import { env } from '../core/run';
import { parseURL } from '../url';
import { connect } from './connect';

export function hyperdrive(name: string): object {
  const connectionString = `${env[name] ?? ''}`.trim();
  const url = parseURL(connectionString);
  if (!url?.hostname)
    throw new TypeError(`the secret ${name} must be a connection string, such as postgres://USER:PASSWORD@HOST/DATABASE`);
  const host = url.hostname.replace(/^\[(.*)\]$/, '$1');
  const port = Number(url.port || (url.protocol === 'mysql:' ? 3306 : 5432));
  const [user, password, database] = [url.username, url.password, url.pathname.slice(1)].map(decodeURIComponent);
  return { connectionString, host, port, user, password, database, connect: () => connect({ hostname: host, port }) };
}
