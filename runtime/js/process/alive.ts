// What keeps a process from exiting, besides timers and the host's operations.

/** The servers and sockets that are open, and have no unref. */
export const holders = new Set<object>();

export function hold(holder: object, holds: boolean): void {
  if (holds) holders.add(holder);
  else holders.delete(holder);
}

/** How many operations of the host don't keep the process alive. */
export let weakOperations = 0;

export function weak<T>(operation: Promise<T>): Promise<T> {
  weakOperations++;
  return operation.finally(() => weakOperations--);
}

/** These report whether something that has no holder keeps the process alive, such as a listener. */
export const reasons = new Set<() => boolean>();
