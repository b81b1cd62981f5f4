// Runs ECMAScript modules. Each has become a generator that yields the names of its imports, and
// gets their namespaces. The generator is asynchronous if the top level has an await.

export type Steps = Generator<string, void, unknown> | AsyncGenerator<string, void, unknown>;

/** What an import has found. */
export interface Imported {
  namespace: object;
  evaluation?: Evaluation;
}

/** Represents the one run of a module's top level. It stays synchronous for as long as it can. */
export class Evaluation {
  /** Is set while the module waits, and after it has failed meanwhile. */
  pending?: Promise<void>;
  private waitsFor?: Evaluation;

  constructor(
    private readonly steps: Steps,
    private readonly load: (name: string) => Imported,
  ) {}

  start(): void {
    this.pending = this.proceed(this.steps.next())?.then(() => {
      this.pending = undefined;
    });
  }

  private proceed(first: ReturnType<Steps['next']>): Promise<void> | undefined {
    this.waitsFor = undefined;
    let step = first;
    while (!('then' in step)) {
      if (step.done) return undefined;
      const { namespace, evaluation } = this.load(step.value);
      if (evaluation?.pending && !evaluation.needs(this)) {
        this.waitsFor = evaluation;
        return evaluation.pending.then(() => this.proceed(this.steps.next(namespace)));
      }
      step = this.steps.next(namespace);
    }
    return step.then((result) => this.proceed(result));
  }

  /** Reports whether the other module would wait for itself if it waited for this one. */
  private needs(other: Evaluation): boolean {
    return this === other || (this.waitsFor?.needs(other) ?? false);
  }
}

const namespaces = new WeakMap<object, object>();

/** Returns what an import gets for the exports of a module in CommonJS. */
export function namespaceOf(exports: unknown): object {
  const from = Object(exports);
  if (from !== exports) return { __proto__: null, default: exports };
  if (!namespaces.has(from)) {
    const namespace = { __proto__: null, default: exports };
    for (const [name, { get, value, enumerable }] of Object.entries(Object.getOwnPropertyDescriptors(from))) {
      if (name === 'default') continue;
      Object.defineProperty(namespace, name, get ? { get: () => from[name], enumerable } : { value, enumerable });
    }
    namespaces.set(from, namespace);
  }
  return namespaces.get(from)!;
}
