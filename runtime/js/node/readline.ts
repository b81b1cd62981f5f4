// node:readline, for the lines of a stream. There is no terminal.

import { splitAt } from '../core/lastmatch';
import { EventEmitter, listen } from './events';
import { lacks } from './lacking';
import { Readable } from './stream';
import { StringDecoder } from './string_decoder';

class Interface extends EventEmitter {
  readonly input: Readable;
  closed = false;
  readonly #stops: (() => void)[];

  constructor(given: Readable | { input: Readable }) {
    super();
    this.input = 'input' in given ? given.input : given;
    const decoder = new StringDecoder();
    let rest = '';
    this.#stops = [
      listen(this.input, 'error', (error) => this.emit('error', error)),
      listen(this.input, 'data', (chunk) => {
        const lines = splitAt(rest + decoder.write(chunk), /\r?\n|\r(?!$)/);
        rest = lines.pop()!;
        for (const line of lines) this.emit('line', line);
      }),
      listen(this.input, 'end', () => {
        if (rest !== '') this.emit('line', rest.replace(/\r$/, ''));
        this.close();
      }),
    ];
    this.resume();
  }

  pause(): this {
    this.input.pause();
    return this;
  }

  resume(): this {
    this.input.resume();
    return this;
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    for (const stop of this.#stops) stop();
    this.pause().emit('close');
  }

  [Symbol.asyncIterator](): AsyncGenerator<unknown> {
    const lines = new Readable({ objectMode: true, read: () => this.closed || this.resume() });
    this.on('line', (line) => lines.push(line) || this.pause());
    this.on('error', (error) => lines.destroy(error)).on('close', () => lines.push(null));
    return lines.iterator();
  }
}

Object.assign(Interface.prototype, lacks('readline', 'prompt question'));

export default {
  ...lacks('readline', 'clearLine cursorTo emitKeypressEvents moveCursor'),
  Interface,
  createInterface: (given: Readable | { input: Readable }): Interface => new Interface(given),
};
