// wasmatrix:app has what Go's SDK offers, and Workers have no API for.

import { report } from '../core/errors';
import { host } from '../core/host';
import { bytesOf, isBufferSource } from '../core/idl';
import { env } from '../core/run';
import { utf8DecodeWithoutBOM } from '../encoding';
import type { Chunk } from '../net/wire';
import { D1Database } from './d1';
import { type Fields, fieldsOf } from './queue';

declare module '../core/host' {
  interface Host {
    messagePublish(subject: string, data: Chunk[]): void;
    messageRequest(subject: string, data: Chunk[], milliseconds: number): Promise<[subject: string, data: Uint8Array]>;
    messageSubscribe(subject: string, each: boolean): number;
    messageReceive(subscription: number): Promise<[subject: string, data: Uint8Array, dropped: number]>;
    messageUnsubscribe(subscription: number): void;
    blobSign(bucket: string, key: string, options: string): string;
    queueSendWithin(content: Chunk, contentType: string, delaySeconds: number, queue: string, key: string): string;
  }
}

class Message {
  constructor(
    readonly subject: string,
    readonly data: Uint8Array,
  ) {}

  text(): string {
    return utf8DecodeWithoutBOM(this.data);
  }

  json(): unknown {
    return JSON.parse(this.text());
  }
}

function contentOf(data: unknown): Chunk[] {
  return [typeof data === 'string' ? data : isBufferSource(data) ? bytesOf('the message', data) : (JSON.stringify(data) ?? '')];
}

async function publish(subject: string, data: unknown): Promise<void> {
  host.messagePublish(subject, contentOf(data));
}

async function request(subject: string, data: unknown, { timeout = 5000 } = {}): Promise<Message> {
  return new Message(...(await host.messageRequest(subject, contentOf(data), timeout)));
}

let reportedDrops = 0;

/** Calls a listener for one message after another. The result ends the subscription. */
function subscribe(subject: string, listener: (message: Message) => unknown, { shared = false } = {}): () => void {
  if (typeof listener !== 'function') throw new TypeError('subscribe needs a subject and a function');
  const subscription = host.messageSubscribe(subject, !shared);
  let open = true;
  const receive = async (): Promise<void> => {
    while (open) {
      const [from, data, dropped] = await host.messageReceive(subscription);
      if (dropped > 2 * reportedDrops) {
        reportedDrops = dropped;
        host.print(2, `${dropped} messages were dropped, because the listeners take them too slowly`);
      }
      if (open) await Promise.try(listener, new Message(from, data)).catch(report);
    }
  };
  receive().catch((error) => open && report(error));
  return () => {
    open = false;
    host.messageUnsubscribe(subscription);
  };
}

interface SignOptions {
  /** A binding or a name. */
  bucket?: object | string;
  method?: string;
  /** Seconds. */
  expiresIn?: number;
  route?: string;
  contentType?: string;
  maxSize?: number;
  ifAbsent?: boolean;
}

async function signedURL(key: string, { bucket = '', method = 'GET', ...rest }: SignOptions = {}): Promise<string> {
  const name =
    typeof bucket === 'string' ? bucket : (host.settings().bindings?.find((b) => env[b.name] === bucket)?.target ?? '');
  return host.blobSign(name, key, JSON.stringify({ ...rest, method: method.toUpperCase() }));
}

/** Returns a job for a transaction. The batch of D1 takes it like a statement. */
function job(queue: string, body: unknown, options: { contentType?: string; delaySeconds?: number; key?: string } = {}): object {
  const params: [...Fields, string, string] = [
    ...fieldsOf(body, options.contentType, options.delaySeconds),
    queue,
    options.key ?? '',
  ];
  return { statement: null, params, run: (): string => host.queueSendWithin(...params) };
}

export default { env, publish, request, subscribe, signedURL, job, database: (name: string) => new D1Database(`${name}`) };
