// What any guest of a process may get from the others: signals and connections.

import { host } from '../core/host';
import { startTimer } from '../core/timers';
import { exchange, fetching } from '../http/fetch';
import { freePort, isOwnPort, relatives, serverOn } from '../net/ports';
import { signals } from '../node/system';
import { URL } from '../url';
import { retryAll, Stream, self } from './host';

declare function require(path: '../nodehttp/own'): typeof import('../nodehttp/own');

if (self) Object.assign(relatives, { pid: self.pid, address: self.start.address });
relatives.dial = (port) => {
  const number = host.childDial(`${port}`);
  return number === undefined ? undefined : new Stream(number);
};

fetching.exchange = (hop) => {
  if (hop.component !== undefined || !hop.url.startsWith('http:')) return exchange(hop);
  const url = new URL(hop.url);
  if (!isOwnPort(url.hostname.replace(/[[\]]/g, ''), Number(url.port || 80))) return exchange(hop);
  return require('../nodehttp/own').exchangeInProcess(hop, url);
};

function accept(port: string, stream: Stream): void {
  const server = serverOn(port);
  if (server) server._accept(stream, `127.0.0.1:${freePort()}`);
  else stream.close();
}

/** Handles the event live.Changed. */
export function changed(signal: (name: string) => void): void {
  const arrived = host.childSignals();
  if (arrived !== 0) {
    for (const [name, number] of Object.entries(signals)) if (arrived & (1 << number)) startTimer(() => signal(name), 0);
  }
  for (const [port, number] of host.childAccept()) startTimer(() => accept(port, new Stream(number)), 0);
  retryAll();
}
