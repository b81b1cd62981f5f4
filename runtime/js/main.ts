// The parts of the library that all scripts get, in the order in which they load.

import './core/corrections';
import './core/timers';
import './encoding';
import './console';
import './clone';
import './events';
import './streams';
import './compression';
import './url';
import './crypto';
import './http';
import './websocket';
import './bindings';
import './node';
import './intl';

import { offerListeners } from './bindings/listeners';
import { host } from './core/host';
import { loadModule } from './core/modules';

export * from './core/entry';

/** The node calls this before the app loads. */
export function prepare(): void {
  offerListeners();
  // What is evaluated now is in the snapshot, even if the app asks for it only in a request.
  for (const name of host.settings().modules ?? []) loadModule(name);
}
