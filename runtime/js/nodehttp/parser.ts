// Reads the messages of one connection.

import { nextTick } from '../core/ticks';
import { host } from '../core/host';
import { isProcess } from '../core/run';
import { concat } from '../http/payload';
import { wrap } from '../node/buffer';
import { decode } from '../node/encodings';

export interface Head {
  size: number;
  method?: string;
  url?: string;
  status?: number;
  reason: string;
  /** Such as 1.1. */
  version: string;
  /** Alternating names and values. */
  headers: string[];
  /** The bytes of the body, or one of the constants below. */
  length: number;
  keepAlive: boolean;
  upgrade: boolean;
}

/** Why bytes are no HTTP. */
interface Fault {
  code: string;
  reason: string;
  /** The bytes before the line that is wrong. */
  bytesParsed: number;
}

export const [unknown, chunked] = [-1, -2];
/** The most that a node takes from a client. */
const ingressLimit = 64 << 10;
let headerLimit: number | undefined;

/** Returns the limit for heads, which NODE_OPTIONS can change. */
export function maxHeaderSize(): number {
  if (headerLimit !== undefined) return headerLimit;
  const variables = host.environment();
  const options = variables.find((_, n) => n % 2 === 1 && variables[n - 1] === 'NODE_OPTIONS') ?? '';
  const given = [...options.matchAll(/--max[-_]http[-_]header[-_]size[\s=]+"?(\d+)/g)].at(-1);
  headerLimit = given ? Number(given[1]) : 16 << 10;
  if (isProcess && headerLimit > ingressLimit)
    host.print(
      2,
      `Warning: --max-http-header-size is ${headerLimit}, but a node refuses requests with more than 64 KiB of headers`,
    );
  return headerLimit;
}

declare module '../core/host' {
  interface Host {
    nodeHead(bytes: Uint8Array, isResponse: boolean, limit: number): Head | Fault | undefined;
    nodeStatusTexts(): Record<number, string>;
  }
}

export interface Listener {
  /** It may change the head's length, or stop the parser. */
  head(head: Head): void;
  body(chunk: Uint8Array): void;
  end(trailers: string[]): void;
  error(error: unknown): void;
}

const empty: Uint8Array = new Uint8Array(0);

const badChunk: Fault = { code: 'HPE_INVALID_CHUNK_SIZE', reason: 'Invalid character in chunk size', bytesParsed: 0 };

function parseError(fault: Fault, input: Uint8Array): Error {
  return Object.assign(new Error(`Parse Error: ${fault.reason}`), fault, { rawPacket: wrap(input) });
}

export class Parser {
  /** While it is set, input is only kept. */
  paused = false;
  #input = empty;
  #expected: 'head' | 'body' | 'size' | 'chunk' | 'break' | 'trailer' | 'nothing' = 'head';
  /** Bytes of the body, the chunk, or the room for trailers. */
  #left = 0;
  #trailers: string[] = [];

  constructor(
    private readonly listener: Listener,
    private readonly isResponse: boolean,
    private readonly limit = maxHeaderSize(),
  ) {}

  get buffered(): number {
    return this.#input.length;
  }

  /** Reports whether a part of the next head has arrived. Line breaks may stand between messages. */
  get hasBegun(): boolean {
    return this.#input.some((byte) => byte !== 13 && byte !== 10);
  }

  feed(chunk = empty): void {
    if (this.#expected === 'nothing') return;
    if (chunk.length > 0) this.#input = this.#input.length === 0 ? chunk : concat([this.#input, chunk]);
    try {
      while (this.#input.length > 0 && !this.paused && this.#step());
    } catch (error) {
      nextTick(() => this.feed()); // a process may survive the error of a listener
      throw error;
    }
  }

  /** Ends a body that lasts as long as its connection. */
  finish(): void {
    if (this.#expected === 'body' && this.#left === Infinity) this.#end();
  }

  /** Returns the input that is left, and reads no more. */
  stop(): Uint8Array {
    this.#expected = 'nothing';
    return this.#take(Infinity);
  }

  #take(count: number): Uint8Array {
    const all = this.#input;
    this.#input = count < all.length ? all.subarray(count) : empty;
    return count < all.length ? all.subarray(0, count) : all;
  }

  #fail(error: unknown): false {
    this.stop();
    this.listener.error(error);
    return false;
  }

  #end(): void {
    this.#expected = 'head';
    this.listener.end(this.#trailers.splice(0));
  }

  /** Reports whether there was enough input. */
  #step(): boolean {
    if (this.#expected === 'head') return this.#readHead();
    if (this.#expected !== 'body' && this.#expected !== 'chunk') return this.#readLine();
    const chunk = this.#take(this.#left);
    this.#left -= chunk.length;
    this.listener.body(chunk);
    if (this.#left === 0 && this.#expected === 'chunk') this.#expected = 'break';
    else if (this.#left === 0 && this.#expected === 'body') this.#end();
    return true;
  }

  #readHead(): boolean {
    let head: Head | Fault | undefined;
    try {
      head = host.nodeHead(this.#input, this.isResponse, this.limit);
    } catch (error) {
      return this.#fail(error);
    }
    if (!head) return false;
    if ('code' in head) return this.#fail(parseError(head, this.#input));
    this.#take(head.size);
    try {
      this.listener.head(head);
    } finally {
      if (this.#expected === 'head') this.#beginBody(head.length);
    }
    return true;
  }

  #beginBody(length: number): void {
    this.#left = length !== unknown ? length : this.isResponse ? Infinity : 0;
    this.#expected = length === chunked ? 'size' : 'body';
    if (this.#left === 0) this.#end();
  }

  #readLine(): boolean {
    const input = this.#input;
    const size = input.indexOf(10) + 1;
    if (size === 0 && input.length <= this.limit) return false;
    const line = size > this.limit ? '' : decode(this.#take(size), 'latin1');
    const trailer = /^([^\s:]+):(.*)\r\n$/.exec(line);
    if (this.#expected === 'size' && /^[0-9a-f]{1,13}(;.*)?\r\n$/i.test(line)) {
      const length = Number.parseInt(line, 16);
      [this.#expected, this.#left] = length > 0 ? ['chunk', length] : ['trailer', this.limit];
    } else if (this.#expected === 'break' && line === '\r\n') {
      this.#expected = 'size';
    } else if (this.#expected === 'trailer' && line === '\r\n') {
      this.#end();
    } else if (this.#expected === 'trailer' && trailer && size <= this.#left) {
      this.#left -= size;
      this.#trailers.push(trailer[1], trailer[2].trim());
    } else {
      return this.#fail(parseError(badChunk, input));
    }
    return true;
  }
}
