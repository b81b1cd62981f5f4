// Queues, over jobs.

import { host } from '../core/host';
import { bytesOf, isBufferSource } from '../core/idl';
import { callHandler, judgeRun, triggers } from '../core/run';
import { utf8DecodeWithoutBOM } from '../encoding';
import { redeem, type Ticketed } from './overlap';
import { deserialize, serialize } from './serialize';

type Job = [queue: string, id: string, attempts: number, sent: number, contentType: string, data: Uint8Array];
export type Fields = [content: string | Uint8Array, contentType: string, delaySeconds: number];

const usualType = host.settings().clonedJobs ? 'v8' : 'json';

declare module '../core/host' {
  interface Host {
    queueSend(queue: string, messages: Fields[number][]): Ticketed<undefined>;
    queueBatch(): Job[];
    /** Marks a job of the batch as done, or sets the delay of its next attempt. */
    queueVerdict(index: number, done: boolean, delaySeconds: number | undefined): void;
  }
}

interface SendOptions {
  contentType?: string;
  delaySeconds?: number;
  /** Another queue than the binding's. Workers don't have this option. */
  queue?: string;
}

const maxBatch = 100;

export function fieldsOf(body: unknown, contentType: string | undefined, delay: number | undefined): Fields {
  if (body === undefined) throw new TypeError('Message body cannot be undefined');
  const type = `${contentType ?? usualType}`.toLowerCase();
  return [contentOf(body, type), type, Number(delay ?? 0)];
}

function contentOf(body: unknown, type: string): string | Uint8Array {
  const wrong = (want: string): Error =>
    new TypeError(`Content Type "${type}" requires a value of type ${want}, but received: ${typeof body}`);
  switch (type) {
    case 'json':
      return JSON.stringify(body);
    case 'v8':
      return serialize(body);
    case 'text':
      if (typeof body !== 'string') throw wrong('string');
      return body;
    case 'bytes':
      if (!isBufferSource(body)) throw wrong('ArrayBufferView');
      return bytesOf('the body', body);
  }
  throw new TypeError(`Unsupported queue message content type: ${type}`);
}

export class WorkerQueue {
  readonly #name: string;

  readonly #delay: number | undefined;

  constructor(name: string, delay?: number) {
    this.#delay = delay;
    this.#name = name;
  }

  async send(body: unknown, options?: SendOptions): Promise<void> {
    return redeem(
      host.queueSend(options?.queue ?? this.#name, fieldsOf(body, options?.contentType, options?.delaySeconds ?? this.#delay)),
    );
  }

  async sendBatch(messages: Iterable<SendOptions & { body: unknown }>, options?: SendOptions): Promise<void> {
    const all = Array.from(messages, (one) =>
      fieldsOf(one.body, one.contentType, one.delaySeconds ?? options?.delaySeconds ?? this.#delay),
    );
    if (all.length === 0) throw new TypeError('sendBatch() requires at least one message');
    if (all.length > maxBatch) throw new RangeError(`the batch has ${all.length} messages; the limit is ${maxBatch}`);
    return redeem(host.queueSend(options?.queue ?? this.#name, all.flat()));
  }
}

function bodyOf(contentType: string, data: Uint8Array): unknown {
  if (contentType === 'bytes') return data.buffer;
  const text = utf8DecodeWithoutBOM(data);
  return contentType === 'text' ? text : contentType === 'json' ? JSON.parse(text) : deserialize(text);
}

type RetryOptions = { delaySeconds?: number };

triggers.queue = async () => {
  const jobs = host.queueBatch();
  const done = jobs.map((): boolean | undefined => undefined);
  const decide = (index: number, verdict: boolean, options?: RetryOptions): void => {
    if (done[index] !== undefined) return; // the first call counts
    host.queueVerdict(index, verdict, options?.delaySeconds === undefined ? undefined : Number(options.delaySeconds));
    done[index] = verdict;
  };
  const decideAll = (verdict: boolean, options?: RetryOptions): void => {
    for (const index of jobs.keys()) decide(index, verdict, options);
  };
  const messages = jobs.map(([, id, attempts, sent, contentType, data], index) => ({
    ...{ id, timestamp: new Date(sent), attempts, body: bodyOf(contentType, data) },
    ack: (): void => decide(index, true),
    retry: (options?: RetryOptions): void => decide(index, false, options),
  }));
  judgeRun((failure) => {
    decideAll(failure === undefined);
    return done.includes(false) ? (failure ?? 'Retry: the app has asked for another attempt') : undefined;
  });
  const retryAll = (options?: RetryOptions): void => decideAll(false, options);
  await callHandler('queue', { queue: jobs[0][0], messages, ackAll: (): void => decideAll(true), retryAll });
};
