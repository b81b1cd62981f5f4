// The errors of Node.js. Programs tell them apart by their code.

export type NodeError = Error & { code?: string };

export function nodeError(type: new (message: string) => Error, code: string, message: string): NodeError {
  return Object.assign(new type(message), { code });
}

function received(value: unknown): string {
  if (value === null || value === undefined) return `${value}`;
  if (typeof value === 'function') return `function ${value.name}`;
  if (typeof value === 'object') return `an instance of ${value.constructor?.name ?? 'Object'}`;
  return `type ${typeof value} (${typeof value === 'string' ? `'${value.slice(0, 25)}'` : String(value)})`;
}

/** expected continues "must be", as in "of type string". A single word is the name of a type. */
export function invalidType(name: string, expected: string, value: unknown): NodeError {
  const wanted = /^(of|an?|one) /.test(expected) ? expected : `of type ${expected}`;
  return nodeError(TypeError, 'ERR_INVALID_ARG_TYPE', `The "${name}" argument must be ${wanted}. Received ${received(value)}`);
}

export function invalidValue(name: string, value: unknown): NodeError {
  return nodeError(TypeError, 'ERR_INVALID_ARG_VALUE', `The argument '${name}' is invalid. Received ${received(value)}`);
}

export function invalidReturn(expected: string, value: unknown): NodeError {
  return nodeError(TypeError, 'ERR_INVALID_RETURN_VALUE', `The function must return ${expected}. Received ${received(value)}`);
}

export function outOfRange(name: string, range: string, value: unknown): NodeError {
  const message = `The value of "${name}" is out of range. It must be ${range}. Received ${String(value)}`;
  return nodeError(RangeError, 'ERR_OUT_OF_RANGE', message);
}

export function notImplemented(what: string): NodeError {
  return nodeError(Error, 'ERR_METHOD_NOT_IMPLEMENTED', `The ${what} method is not implemented`);
}

export function abortError(signal?: { reason: unknown }): NodeError {
  const error = new Error('The operation was aborted', signal && { cause: signal.reason });
  return Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' });
}

export function checkFunction(name: string, value: unknown): void {
  if (typeof value !== 'function') throw invalidType(name, 'function', value);
}

export function checkSignal(signal: unknown): void {
  if (!('aborted' in Object(signal))) throw invalidType('signal', 'an instance of AbortSignal', signal);
}

export function checkString(name: string, value: unknown): asserts value is string {
  if (typeof value !== 'string') throw invalidType(name, 'string', value);
}

export function checkInteger(name: string, value: unknown, min: number, max: number): asserts value is number {
  if (typeof value !== 'number') throw invalidType(name, 'number', value);
  if (!Number.isInteger(value)) throw outOfRange(name, 'an integer', value);
  if (value < min || value > max) throw outOfRange(name, `>= ${min} and <= ${max}`, value);
}
