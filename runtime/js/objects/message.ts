// The values of calls and replies: what can be cloned, and requests, responses and streams. Nodes
// of different versions exchange them.

import { deserialize, serialize } from '../bindings/serialize';
import { Headers, HostBody, headerList, headersFrom, isRequest, isResponse, type Payload, streamOf, takeBody } from '../http';
import { listIn } from '../http/body';
import { isUnusable, lengthOf, Uploading, unwrap } from '../http/payload';
import { type RequestState, requestFrom, stateOf } from '../http/request';
import { type ResponseState, responseFrom, responseState } from '../http/response';
import { isReadableStream, type ReadableStream } from '../streams';
import { host } from './host';

/** A body is null, text, bytes in Base64, or the length of the message's stream. */
type Content = null | string | [string] | number;

/** Longer bodies go as a stream, if the message has none yet. */
const longestInline = 256 << 10;

const clonedClasses = [Map, Set, Date, RegExp, ArrayBuffer, Boolean, Number, String, BigInt];

/** Returns the text for arrays that have only literals, as most messages do. A space marks it as plain JSON. */
export function asLiterals(value: unknown[]): string {
  return ` ${JSON.stringify(value)}`;
}

/** A value on its way out. */
export class Outgoing {
  readonly text: string;
  /** That of a response. */
  webSocket: object | undefined;
  #stream: Payload | undefined;

  constructor(value: unknown) {
    this.text = serialize(value, (part) => this.#encode(part));
  }

  #encode(value: object): unknown[] | undefined {
    const prototype = Object.getPrototypeOf(value);
    if (prototype === null) return undefined;
    if (isRequest(value)) {
      const { method, url, redirect } = stateOf(value);
      return ['Request', [{ method, url, redirect, cf: value.cf }, this.#content(takeBody(value)), listIn(value)]];
    }
    if (isResponse(value)) {
      const { status, statusText, encoded, webSocket } = responseState(value);
      this.webSocket ??= webSocket;
      return ['Response', [{ status, statusText, encoded }, this.#content(takeBody(value)), listIn(value)]];
    }
    if (value instanceof Headers) return ['Headers', headerList(value)];
    if (isReadableStream(value)) return ['ReadableStream', this.#streamContent(value as ReadableStream<Uint8Array>)];
    if (value instanceof Error) return ['Failure', describeError(value)];
    if (ArrayBuffer.isView(value) || clonedClasses.some((type) => value instanceof type)) return undefined;
    const advice = 'calls pass copies of plain data here, and no functions, stubs or instances of classes';
    throw new DOMException(`Could not serialize object of type "${prototype.constructor?.name}": ${advice}`, 'DataCloneError');
  }

  #streamContent(stream: ReadableStream<Uint8Array>): Content {
    if (isUnusable(stream)) throw new TypeError("a stream that is locked or was read can't be passed on");
    return this.#content(unwrap(stream));
  }

  #content(payload: Payload | null): Content {
    if (payload === null) return null;
    if (payload instanceof HostBody && host.httpArrived(payload.handle)) {
      const whole = host.httpReadAll(payload.handle, false) as Uint8Array;
      payload.cancel();
      return this.#content(whole);
    }
    const isWhole = typeof payload === 'string' || payload instanceof Uint8Array;
    if (isWhole && (payload.length <= longestInline || this.#stream)) {
      return typeof payload === 'string' ? payload : [payload.toBase64()];
    }
    if (this.#stream) throw new DOMException('a call or its result can have only one stream here', 'DataCloneError');
    this.#stream = payload;
    return lengthOf(payload);
  }

  /** Hands the stream to the host, just before the text. The promise is fulfilled when it has ended. */
  startStream(): Promise<void> | undefined {
    if (this.#stream === undefined) return undefined;
    const upload = new Uploading(this.#stream);
    return host.objectStream(upload.body).finally(() => upload.close());
  }
}

type ErrorParts = [isOfDOM: boolean, name: string, message: string, members: [string, string][]];

/** Leaves out the members that can't be cloned, as the error matters more. */
function describeError(error: Error): ErrorParts {
  const members: [string, string][] = [];
  for (const key of Object.getOwnPropertyNames(error)) {
    try {
      if (!['stack', 'name', 'message'].includes(key)) members.push([key, serialize(error[key as 'cause'])]);
    } catch (failure) {
      if ((failure as Error).name !== 'DataCloneError') throw failure;
    }
  }
  return [error instanceof DOMException, `${error.name}`, `${error.message}`, members];
}

const errorClasses = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];

/** Returns the error for a text that may begin with the name of its class. */
export function errorOf(text: string): Error {
  const type = [Error, ...errorClasses].find((one) => text.startsWith(`${one.name}: `));
  return type ? new type(text.slice(`${type.name}: `.length)) : new Error(text);
}

function errorFrom([isOfDOM, name, message, members]: ErrorParts): Error {
  const type = errorClasses.find((one) => one.name === name) ?? Error;
  const error = isOfDOM ? new DOMException(message, name) : new type(message);
  if (error.name !== name) Object.defineProperty(error, 'name', { value: name, writable: true, configurable: true });
  for (const [key, text] of members) {
    Object.defineProperty(error, key, { value: deserialize(text), writable: true, enumerable: true, configurable: true });
  }
  return error;
}

/** Returns the value of a message. */
export function decode(text: string, body?: HostBody, webSocket?: object): unknown {
  if (text[0] === ' ') return JSON.parse(text);
  const payloadOf = (content: Content): Payload | null => {
    if (typeof content === 'number') return Object.assign(body!, { length: content });
    return Array.isArray(content) ? Uint8Array.fromBase64(content[0]) : content;
  };
  return deserialize(text, (type, content) => {
    if (type === 'Headers') return headersFrom(content as string[]);
    if (type === 'ReadableStream') return streamOf(payloadOf(content as Content)!);
    if (type === 'Failure') return errorFrom(content as ErrorParts);
    const parts = content as [RequestState & ResponseState, Content, string[]];
    if (type === 'Request') return requestFrom([parts[0], payloadOf(parts[1]), parts[2], false]);
    if (type !== 'Response') return undefined;
    parts[0].webSocket = webSocket;
    return responseFrom([parts[0], payloadOf(parts[1]), parts[2], false]);
  });
}
