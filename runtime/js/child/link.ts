// The ports between a worker and its parent. They all use one stream, on which each has a number.

import { cloneWithTransfer } from '../clone';
import { hasListeners, MessageChannel, MessagePort } from '../events';
import { deliver, type End, endOf, flow, messageEvent } from '../events/message';
import { reasons } from '../process/alive';
import { Stream } from './host';
import { closeAfterMessages, closers, unreferenced } from './port';
import { deserialize, serialize } from './serialize';

/** A message or the end of a port, or what a worker and its parent tell each other. */
type Head = [kind: string, port: number, moved: number[]];

const links = new Set<Link>();

export class Link {
  /** The first port of each side. */
  readonly port: MessagePort;
  readonly #stream: Stream;
  /** The ends that stand for ports of the other guest. */
  readonly #ends = new Map<number, End>();
  #last: number;
  readonly #holds = (): boolean =>
    [...this.#ends.values()].some(({ peer }) => peer?.port && hasListeners(peer.port, 'message') && !unreferenced.has(peer.port));

  /** told gets what isn't for a port. It gets the kind "end" last. */
  constructor(
    stream: number,
    isParent: boolean,
    private readonly told: (kind: string, value: unknown) => void,
  ) {
    this.#stream = new Stream(stream, true);
    this.#last = isParent ? 1 : 2; // they never choose the same number
    this.port = this.#newPort(0);
    links.add(this);
    reasons.add(this.#holds);
    const receive = (_: unknown, bytes?: Uint8Array | null): void => {
      if (!bytes) {
        this.#end();
        return;
      }
      this.#stream.read(receive);
      this.#receive(bytes);
    };
    this.#stream.read(receive);
  }

  /** Returns a function that sends a value. All that may throw because of the value happens before. */
  static prepare(kind: string, value: unknown, list: object[], last: number, port = 0): (link: Link) => void {
    const ports = list.filter((item) => item instanceof MessagePort);
    const odd = list.find((item) => !(item instanceof MessagePort || item instanceof ArrayBuffer));
    if (odd)
      throw new DOMException('only an ArrayBuffer or a MessagePort can be transferred to another thread', 'DataCloneError');
    const moved = ports.map((_, n) => last + 2 * (n + 1));
    const chunks = serialize(value, { head: [kind, port, moved], ports });
    const { transferred } = cloneWithTransfer(undefined, ports);
    return (link) => {
      link.#stream.put(chunks);
      link.#last += 2 * moved.length;
      for (const [n, number] of moved.entries()) link.#forward(endOf(transferred[n] as MessagePort)!, number);
      for (const item of list) if (item instanceof ArrayBuffer && !item.detached) item.transfer(0);
    };
  }

  send(kind: string, value?: unknown, list: object[] = [], port = 0): void {
    Link.prepare(kind, value, list, this.#last, port)(this);
  }

  /** Handles the next thing that has arrived, and reports whether there was one. */
  receiveNow(): boolean {
    const bytes = this.#stream.take();
    if (bytes) this.#receive(bytes);
    return Boolean(bytes);
  }

  #newPort(number: number): MessagePort {
    const { port1, port2 } = new MessageChannel();
    this.#forward(endOf(port2)!, number);
    return port1;
  }

  /** Lets an end stand for the other guest's port with a number. */
  #forward(end: End, number: number): void {
    const close = (): unknown => this.#ends.delete(number) && this.send('close', undefined, [], number);
    end.port = undefined;
    end.forward = (message, list) => this.send('message', message, list, number);
    this.#ends.set(number, end);
    closers.set(end, close);
    for (const event of end.waiting.splice(0)) deliver(end, event);
    if (!end.peer) close();
  }

  #receive(bytes: Uint8Array): void {
    const { head, value, ports } = deserialize(bytes, ([, , moved]: Head) => moved.map((number) => this.#newPort(number)));
    const [kind, number] = head;
    const peer = this.#ends.get(number)?.peer;
    if (kind === 'close') this.#drop(number);
    else if (kind !== 'message') this.told(kind, value);
    else if (peer) deliver(peer, messageEvent(value, ports));
  }

  #drop(number: number): void {
    const peer = this.#ends.get(number)?.peer;
    this.#ends.delete(number);
    if (peer) closeAfterMessages(peer);
  }

  #end(): void {
    this.#stream.close();
    links.delete(this);
    reasons.delete(this.#holds);
    for (const number of [...this.#ends.keys()]) this.#drop(number);
    this.told('end', undefined);
  }
}

export function receiveMessageOnPort(port: MessagePort): { message: unknown } | undefined {
  const end = endOf(port);
  if (!end) return undefined;
  for (const link of links) while (end.waiting.length === 0 && link.receiveNow());
  const event = end.waiting.shift();
  flow(end);
  return event && { message: event.data };
}
