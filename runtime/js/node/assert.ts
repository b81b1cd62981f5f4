import { inspect } from '../console';
import type { Callback } from '../core/context';
import { isDeepEqual } from './equal';
import { checkFunction } from './errors';

type Message = string | Error | undefined;

interface Failure {
  message?: string;
  actual?: unknown;
  expected?: unknown;
  operator?: string;
}

class AssertionError extends Error {
  constructor({ message, actual, expected, operator }: Failure) {
    super(message ?? `${inspect(actual)} ${operator} ${inspect(expected)}`);
    Object.assign(this, { generatedMessage: message === undefined, code: 'ERR_ASSERTION', actual, expected, operator });
  }
}
Object.defineProperty(AssertionError.prototype, 'name', { value: 'AssertionError', writable: true, configurable: true });

function raise(message: Message, operator: string, actual?: unknown, expected?: unknown): never {
  throw message instanceof Error ? message : new AssertionError({ message, actual, expected, operator });
}

function comparison<T>(operator: string, holds: (actual: unknown, expected: T) => boolean) {
  return (actual: unknown, expected: T, message?: Message): void => {
    if (!holds(actual, expected)) raise(message, operator, actual, expected);
  };
}

// biome-ignore lint/suspicious/noDoubleEquals: that is what assert.equal means
const looselyEqual = (a: unknown, b: unknown): boolean => a == b || Object.is(a, b);

/** Reports whether an error is as expected: a class, a pattern, a test, or some of its properties. */
function matches(error: unknown, expected: unknown): boolean {
  if (expected instanceof RegExp) return expected.test(String(error));
  if (typeof expected === 'function') {
    if (expected.prototype !== undefined && error instanceof expected) return true;
    return expected !== Error && !(expected.prototype instanceof Error) && expected(error) === true;
  }
  if (typeof expected !== 'object' || expected === null) return true;
  return [...Object.keys(expected), ...(expected instanceof Error ? ['name', 'message'] : [])].every((key) => {
    const [got, wanted] = [Reflect.get(Object(error), key), Reflect.get(expected, key)];
    return wanted instanceof RegExp && typeof got === 'string' ? wanted.test(got) : isDeepEqual(got, wanted, true);
  });
}

type Outcome = { error: unknown } | undefined;

function outcomeOf(f: Callback): Outcome {
  checkFunction('fn', f);
  try {
    f();
    return undefined;
  } catch (error) {
    return { error };
  }
}

async function settled(work: Callback | Promise<unknown>): Promise<Outcome> {
  return Promise.resolve(typeof work === 'function' ? work() : work).then(
    () => undefined,
    (error) => ({ error }),
  );
}

function expectFailure(operator: string, what: string, outcome: Outcome, expected: unknown, message: Message): void {
  if (!outcome) raise(message ?? (typeof expected === 'string' ? expected : `Missing expected ${what}.`), operator);
  if (!matches(outcome.error, expected)) raise(message, operator, outcome.error, expected);
}

function expectSuccess(operator: string, what: string, outcome: Outcome, expected: unknown, message: Message): void {
  if (!outcome) return;
  if (!matches(outcome.error, expected)) throw outcome.error;
  raise(message ?? `Got unwanted ${what}: ${outcome.error}`, operator, outcome.error, expected);
}

function ok(value: unknown, message?: Message): void {
  if (!value) raise(message, '==', value, true);
}

const methods = {
  AssertionError,
  ok,
  equal: comparison('==', looselyEqual),
  notEqual: comparison('!=', (a, b) => !looselyEqual(a, b)),
  strictEqual: comparison('strictEqual', Object.is),
  notStrictEqual: comparison('notStrictEqual', (a, b) => !Object.is(a, b)),
  deepEqual: comparison('deepEqual', (a, b) => isDeepEqual(a, b, false)),
  notDeepEqual: comparison('notDeepEqual', (a, b) => !isDeepEqual(a, b, false)),
  deepStrictEqual: comparison('deepStrictEqual', (a, b) => isDeepEqual(a, b, true)),
  notDeepStrictEqual: comparison('notDeepStrictEqual', (a, b) => !isDeepEqual(a, b, true)),
  match: comparison('match', (text, pattern: RegExp) => typeof text === 'string' && pattern.test(text)),
  doesNotMatch: comparison('doesNotMatch', (text, pattern: RegExp) => typeof text === 'string' && !pattern.test(text)),
  fail: (message: Message = 'Failed'): never => raise(message, 'fail'),

  ifError(value: unknown): void {
    if (value === undefined || value === null) return;
    raise(`ifError got unwanted exception: ${value instanceof Error ? value.message : inspect(value)}`, 'ifError', value, null);
  },
  throws(f: Callback, expected?: unknown, message?: Message): void {
    expectFailure('throws', 'exception', outcomeOf(f), expected, message);
  },
  doesNotThrow(f: Callback, expected?: unknown, message?: Message): void {
    expectSuccess('doesNotThrow', 'exception', outcomeOf(f), expected, message);
  },
  async rejects(work: Callback | Promise<unknown>, expected?: unknown, message?: Message): Promise<void> {
    expectFailure('rejects', 'rejection', await settled(work), expected, message);
  },
  async doesNotReject(work: Callback | Promise<unknown>, expected?: unknown, message?: Message): Promise<void> {
    expectSuccess('doesNotReject', 'rejection', await settled(work), expected, message);
  },
};

export const strict = Object.assign(ok.bind(undefined), methods, {
  equal: methods.strictEqual,
  notEqual: methods.notStrictEqual,
  deepEqual: methods.deepStrictEqual,
  notDeepEqual: methods.notDeepStrictEqual,
});
Object.assign(strict, { strict });

export default Object.assign(ok, methods, { strict });
