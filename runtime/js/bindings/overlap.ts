// Calls that wait for another node overlap. See native/overlap.go.

import { host } from '../core/host';

/** A result, or the number of a ticket for it. */
export type Ticketed<T> = T | number;

declare module '../core/host' {
  interface Host {
    bindingRedeem(ticket: number): unknown;
  }
}

const hooks = Error as unknown as { prepareStackTrace?: (error: Error, sites: unknown[]) => unknown };
const unformatted = (_: Error, sites: unknown[]): unknown => sites;

/** Redeems a ticket after the script has made its other calls. An error gets the stack of the call, which an await loses. */
async function later<T, A, R>(ticket: number, use: (result: T, argument: A) => R, argument: A): Promise<R> {
  const format = hooks.prepareStackTrace;
  Reflect.set(hooks, 'prepareStackTrace', unformatted);
  const sites: unknown = new Error().stack;
  Reflect.set(hooks, 'prepareStackTrace', format);
  try {
    return use(host.bindingRedeem(await ticket) as T, argument);
  } catch (error) {
    if (error instanceof Error && format && Array.isArray(sites)) error.stack = format(error, sites) as string;
    throw error;
  }
}

/** Passes a result to a function. The argument saves frequent calls a closure. */
export function withResult<T, A, R>(result: Ticketed<T>, use: (result: T, argument: A) => R, argument?: A): R | Promise<R> {
  return typeof result === 'number' ? later(result, use, argument as A) : use(result, argument as A);
}

const unchanged = <T>(result: T): T => result;

export function redeem<T>(result: Ticketed<T>): T | Promise<Awaited<T>> {
  return typeof result === 'number' ? later(result, unchanged<Awaited<T>>, undefined) : result;
}

export function redeemNow<T>(result: Ticketed<T>): T {
  return typeof result === 'number' ? (host.bindingRedeem(result) as T) : result;
}
