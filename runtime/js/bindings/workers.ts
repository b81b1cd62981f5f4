// The modules of Workers. Workflows, stubs as values and email are absent, but apps can use
// their classes. So an app loads if those bindings are left out.

import { type Callback, current, within } from '../core/context';
import { host } from '../core/host';
import { offerModule } from '../core/modules';
import { type ExecutionContext, env, loopbacks, waitUntil } from '../core/run';

class Entrypoint {
  constructor(
    readonly ctx: ExecutionContext,
    readonly env: unknown,
  ) {}
}

export class WorkerEntrypoint extends Entrypoint {}
class DurableObject extends Entrypoint {}
class WorkflowEntrypoint extends Entrypoint {}
class RpcTarget {}

class RpcStub {
  constructor() {
    throw new TypeError('RpcStub is not available: calls pass copies of plain data here');
  }
}

/** Returns a view of an object, and a function that replaces the object for a callback and all that follows from it. */
function replaceable(usual: object): [object, (other: object, f: Callback) => unknown] {
  const now = (): object => (current?.get(usual) as object | undefined) ?? usual;
  const view = new Proxy(usual, {
    get: (_, key) => Reflect.get(now(), key),
    set: (_, key, value) => Reflect.set(now(), key, value),
    has: (_, key) => key in now(),
    ownKeys: () => Reflect.ownKeys(now()),
    getOwnPropertyDescriptor: (_, key) => Reflect.getOwnPropertyDescriptor({ ...now() }, key),
  });
  return [view, (other, f) => within(new Map(current).set(usual, other === view ? now() : Object(other)), f, undefined, [])];
}

function moduleOfWorkers(): object {
  const [envView, withEnv] = replaceable(env);
  const [exports, withExports] = replaceable(loopbacks);
  return {
    ...{ waitUntil, WorkerEntrypoint, DurableObject, WorkflowEntrypoint, RpcTarget, RpcStub, exports, withEnv, withExports },
    ...{ RpcPromise: RpcStub, RpcProperty: RpcStub, ServiceStub: RpcStub },
    env: host.settings().modules?.includes('wasmatrix:exports') ? envView : env,
    withEnvAndExports: (otherEnv: object, others: object, f: Callback) => withEnv(otherEnv, () => withExports(others, f)),
  };
}

let workers: object | undefined;
offerModule('cloudflare:workers', () => (workers ??= moduleOfWorkers()));

class NonRetryableError extends Error {
  constructor(message: string, name = 'NonRetryableError') {
    super(message);
    this.name = name;
  }
}

class EmailMessage {
  constructor(
    readonly from: string,
    readonly to: string,
    readonly raw: unknown,
  ) {}
}

const email = { EmailMessage };
offerModule('cloudflare:email', () => email);

const workflows = { NonRetryableError };
offerModule('cloudflare:workflows', () => workflows);
