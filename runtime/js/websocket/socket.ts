// The two ends of a WebSocketPair. One of them is usually returned in a response, and then stands
// for the client.

import { carry } from '../core/context';
import { host } from '../core/host';
import { bytesOf, internal, isBufferSource, required, usvString } from '../core/idl';
import { utf8Encode } from '../encoding';
import { CloseEvent, defineHandlers, ErrorEvent, Event, EventTarget, fire, MessageEvent } from '../events';
import { blobBytes, blobFrom, isBlob } from '../http';

export type Closing = [code: number, reason: string];
/** What one end sends to the other. */
export type Frame = string | Uint8Array | Closing;

const usualBinaryType: string = host.settings().blobMessages ? 'blob' : 'arraybuffer';

const noCode = 1005;
const abnormal = 1006;

const [CONNECTING, OPEN, CLOSING, CLOSED] = [0, 1, 2, 3];

/** A connection to a server. opened has the protocol that the server has chosen. */
export interface Dialed {
  url: string;
  opened: Promise<string>;
  /** Passes on the frames of an end, as takeOver describes. */
  relay(end: object): void;
  cancel(): void;
}

/** net/websocket.ts replaces this. */
export const dialing = {
  dial(_url: unknown, _protocols: unknown): Dialed {
    throw new TypeError('this script was bundled without a client for WebSockets: write new WebSocket(url), and deploy it again');
  },
};

/**
 * Takes an end that the app has not accepted. send gets what the app sends to it. The result gives
 * the app a frame at once.
 */
export let takeOver: (end: object, send: (frame: Frame) => void) => (frame: Frame) => void;
/** Accepts an end whose frames the node passes on, without events. It returns the other end. */
export let detach: (end: WebSocket, send: (frame: Frame) => void) => object;
export let markClosed: (end: WebSocket) => void;
let newPair: () => [WebSocket, WebSocket];

function isCloseCode(code: number): boolean {
  return (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) || (code >= 3000 && code <= 4999);
}

export class WebSocket extends EventTarget {
  #peer: WebSocket = this;
  /** The frames that have arrived before there was a receiver. */
  #early: Frame[] = [];
  #receiver: ((frame: Frame) => void) | undefined;
  #accepted = false;
  #state = OPEN;
  #binaryType = usualBinaryType;
  #dialed: Dialed | undefined;
  #protocol = '';
  /** Gives a frame to the listeners, in the context of accept. */
  #deliver: (frame: Frame) => void = this.#dispatch;

  static {
    newPair = () => {
      const [a, b] = [new WebSocket(internal), new WebSocket(internal)];
      a.#peer = b;
      b.#peer = a;
      return [a, b];
    };
    detach = (end, send) => {
      if (end.#receiver) throw new Error('Cannot call `acceptWebSocket()` if the WebSocket was already accepted');
      const other = end.#peer;
      [end.#peer, end.#receiver, end.#accepted] = [end, send, true];
      return other;
    };
    markClosed = (end) => {
      end.#state = CLOSED;
    };
    takeOver = (end, send) => {
      if (!(#peer in end)) throw new TypeError('the webSocket of a response must be an end of a WebSocketPair');
      if (end.#receiver) throw new TypeError('the webSocket of the response has been accepted: return the other end of the pair');
      const app = end.#peer;
      end.#attach(send);
      return (frame) => (app.#accepted ? app.#deliver(frame) : app.#receive(frame));
    };
  }

  constructor(url: unknown, protocols: unknown = undefined) {
    super();
    if (url === internal) return;
    const dialed = dialing.dial(url, protocols);
    [this.#dialed, this.#state, this.#peer] = [dialed, CONNECTING, new WebSocket(internal)];
    this.#peer.#peer = this;
    this.accept();
    dialed.opened.then(
      (protocol) => {
        if (this.#state !== CONNECTING) return this.#dispatch([abnormal, 'the script has closed the WebSocket']);
        [this.#protocol, this.#state] = [protocol, OPEN];
        dialed.relay(this.#peer);
        fire(this, new Event('open'));
      },
      (error: Error) => this.#dispatch([abnormal, error.message]),
    );
  }

  #attach(receiver: (frame: Frame) => void): void {
    this.#receiver = receiver;
    for (const frame of this.#early.splice(0)) receiver(frame);
  }

  #receive(frame: Frame): void {
    if (this.#receiver) this.#receiver(frame);
    else this.#early.push(frame);
  }

  #dispatch(frame: Frame): void {
    if (this.#state === CLOSED) return;
    if (!Array.isArray(frame)) {
      const data = typeof frame === 'string' ? frame : this.#binaryType === 'blob' ? blobFrom(frame) : frame.buffer;
      fire(this, new MessageEvent('message', { data }));
      return;
    }
    const [code, reason] = frame;
    if (this.#state === OPEN && this.#peer.#accepted) this.#peer.#receive(frame); // the host answers for the client
    this.#state = CLOSED;
    if (code === abnormal) {
      const error = new Error(reason || 'the connection has ended without a close frame');
      fire(this, new ErrorEvent('error', { error, message: error.message }));
    }
    fire(this, new CloseEvent('close', { code, reason, wasClean: code !== abnormal }));
  }

  /** Begins to receive messages. */
  accept(): void {
    if (this.#accepted) return;
    if (this.#receiver) throw new TypeError("this end of the WebSocketPair is the client's: accept the other one");
    this.#accepted = true;
    this.#deliver = carry(this.#dispatch);
    this.#attach((frame) => void Promise.resolve().then(() => this.#deliver(frame)));
  }

  #checkAccepted(method: string): void {
    if (!this.#accepted) throw new TypeError(`call accept() before ${method}()`);
  }

  send(message: unknown): void {
    required('send', arguments.length, 1);
    this.#checkAccepted('send');
    if (this.#state === CONNECTING) throw new DOMException('wait for the event open before send()', 'InvalidStateError');
    if (this.#state === CLOSING) throw new TypeError("a WebSocket can't send after close()");
    if (this.#state === CLOSED) return;
    const bytes = isBlob(message) ? blobBytes(message) : isBufferSource(message) ? bytesOf('the message', message) : undefined;
    this.#peer.#receive(bytes ? new Uint8Array(bytes) : usvString(message));
  }

  close(code: number | undefined = undefined, reason = ''): void {
    if (this.#state === CONNECTING) {
      this.#state = CLOSING;
      this.#dialed!.cancel();
    }
    if (this.#state !== OPEN) return;
    const text = usvString(reason);
    const number = code === undefined ? (text === '' ? noCode : 1000) : +code;
    if (code !== undefined && !(Number.isInteger(number) && isCloseCode(number))) {
      throw new DOMException(`close code ${code}: want 1000 to 1003, 1007 to 1014, or 3000 to 4999`, 'InvalidAccessError');
    }
    if (utf8Encode(text).length > 123) throw new DOMException("the reason can't have more than 123 bytes", 'SyntaxError');
    this.#checkAccepted('close');
    this.#state = CLOSING;
    this.#peer.#receive([number, text]);
  }

  get readyState(): number {
    return this.#state;
  }

  get binaryType(): string {
    return this.#binaryType;
  }

  set binaryType(type: string) {
    if (type === 'blob' || type === 'arraybuffer') this.#binaryType = type;
  }

  get url(): string | null {
    return this.#dialed?.url ?? null;
  }

  get protocol(): string {
    return this.#protocol;
  }

  get extensions(): string {
    return '';
  }
}

defineHandlers(WebSocket, 'open', 'message', 'close', 'error');

for (const [value, name] of ['CONNECTING', 'OPEN', 'CLOSING', 'CLOSED'].entries()) {
  for (const owner of [WebSocket, WebSocket.prototype]) {
    Object.defineProperty(owner, name, { value, enumerable: true });
    Object.defineProperty(owner, `READY_STATE_${name}`, { value, enumerable: true });
  }
}

export class WebSocketPair {
  declare readonly 0: WebSocket;
  declare readonly 1: WebSocket;

  constructor() {
    Object.assign(this, newPair());
  }

  *[Symbol.iterator](): IterableIterator<WebSocket> {
    yield this[0];
    yield this[1];
  }
}
