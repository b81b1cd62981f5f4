// A run handles one request, job or schedule. It lasts until the handler and everything that was
// given to waitUntil have ended.

import { describe, summarize } from './errors';
import { host } from './host';

/** The exports of the app's module. They are empty until it has loaded. listeners can replace the default one. */
export const app: { exports: Record<string, unknown>; listeners?: object } = { exports: {} };

/** The second argument of handlers. The bindings fill it before the app loads. */
export const env: Record<string, unknown> = {};

/** The stubs for the app's own entrypoints. bindings/exports.ts provides them. */
export const loopbacks = {};

/** A process has a single run, in which its top level runs, too. */
export const isProcess = host.settings().process === true;

export type Trigger = 'fetch' | 'queue' | 'scheduled' | 'object';

/** What a run does, by its trigger. If the function throws or rejects, the run has failed. */
export const triggers: Partial<Record<Trigger, () => unknown>> = {};

/** These are called at the end of each run. A reused guest goes on to the next one. */
export const cleanups: (() => void)[] = [];

/** Returns why a run has failed, if it has. failure is the first error of its handler or of waitUntil. */
type Judge = (failure: string | undefined) => string | undefined;

let current: { trigger: Trigger; open: number; failure?: string; judge?: Judge } | undefined;
if (isProcess) current = { trigger: 'fetch', open: 1 };

/** Has a function decide about the current run when all its promises have settled. */
export function judgeRun(judge: Judge): void {
  current!.judge = judge;
}

/** Reports whether a handler runs, and not the top level of the app. */
export function inHandler(): boolean {
  return current !== undefined;
}

/** Keeps the run alive until a promise has settled. */
export function waitUntil(promise: unknown): void {
  if (!current) throw new Error("a script can't call waitUntil while it loads: do that in a handler, such as fetch");
  const run = current;
  run.open++;
  Promise.resolve(promise).then(
    () => settle(run),
    (error: unknown) => {
      const text = `a promise of waitUntil was rejected: ${describe(error)}`;
      host.print(2, text);
      if (run.trigger !== 'fetch' && run.trigger !== 'object') run.failure ??= summarize(text); // a response doesn't wait for it
      settle(run);
    },
  );
}

function settle(run: NonNullable<typeof current>): void {
  if (--run.open > 0 || run !== current) return;
  for (const cleanup of cleanups) cleanup();
  host.finish(run.judge ? run.judge(run.failure) : run.failure);
}

/** The third argument of handlers. */
export class ExecutionContext {
  readonly props = {};

  /** It stays undefined, because packages test for it. */
  get exports(): undefined {
    host.print(2, 'this script was bundled without ctx.exports; write it with exactly these names, and deploy again');
    return undefined;
  }

  waitUntil(promise: unknown): void {
    waitUntil(promise);
  }

  /** There is no origin server to pass a request to, so errors stay errors. */
  passThroughOnException(): void {}
}

type Handlers = Record<string, unknown>;
type HandlerClass = new (ctx: ExecutionContext, env: unknown) => Handlers;

/** Returns the app's default export, or a new instance if that is a class. */
function handlersFor(name: Trigger, ctx: ExecutionContext): Handlers | undefined {
  const exported = (app.listeners ?? app.exports.default) as Handlers | HandlerClass | undefined;
  const isClass = typeof exported === 'function' && !(name in exported);
  return isClass ? new exported(ctx, env) : (exported as Handlers | undefined);
}

function noHandler(name: Trigger, advice = ''): string {
  return `the app has no handler ${name}: ${advice}add export default { ${name}(event, env, ctx) { … } }`;
}

/** Returns an error's text if the app, which has just loaded, lacks a handler. */
export function missingHandler(name: Trigger): string | undefined {
  if ((app.exports.default as { prototype?: Handlers } | undefined)?.prototype?.[name]) return undefined;
  try {
    return typeof handlersFor(name, new ExecutionContext())?.[name] === 'function' ? undefined : noHandler(name);
  } catch {
    return undefined; // a constructor may need a run
  }
}

/** Calls a handler of the app. */
export function callHandler(name: Trigger, event: unknown): unknown {
  const ctx = new ExecutionContext();
  const handlers = handlersFor(name, ctx);
  const handler = handlers?.[name];
  if (typeof handler !== 'function') {
    const route = name === 'scheduled' && handlers?.fetch && !host.schedule() ? 'give it a route, such as --http /, or ' : '';
    throw new TypeError(noHandler(name, route));
  }
  return handler.call(handlers, event, env, ctx);
}

/** The node calls this to begin a run. */
export function begin(trigger: Trigger): void {
  const run: NonNullable<typeof current> = { trigger, open: 1 };
  current = run;
  const fail = (error: unknown): void => {
    const text = describe(error);
    host.print(2, `Uncaught ${text}`);
    run.failure = summarize(text);
    settle(run);
  };
  try {
    const result = triggers[trigger]!();
    if (result instanceof Promise) result.then(() => settle(run), fail);
    else settle(run);
  } catch (error) {
    fail(error);
  }
}

triggers.scheduled = () =>
  callHandler('scheduled', {
    type: 'scheduled',
    cron: host.schedule(),
    scheduledTime: host.dueTime(),
    noRetry(): void {},
  });
