import { expose } from '../core/idl';
import { TextDecoder, utf8Encode } from '../encoding';
import { isResponse, Response } from '../http';
import { ReadableStream } from '../streams';
import { type Handlers, Rewriting, type Rule } from './rewriting';
import { parseSelector } from './selector';

/** How many characters are split at once. Tokens take many times the memory of their text. */
const piece = 64 << 10;

const charset = /;\s*charset="?([^;"\s]+)"?/i;

async function* rewrite(body: AsyncIterable<Uint8Array>, decoder: TextDecoder, rewriting: Rewriting): AsyncGenerator<string> {
  for await (const chunk of body) {
    for (let at = 0; at < chunk.length; at += piece)
      yield rewriting.feed(decoder.decode(chunk.subarray(at, at + piece), { stream: true }), false);
  }
  yield rewriting.feed(decoder.decode(), true);
}

class HTMLRewriter {
  readonly #ofElements: Rule[] = [];
  readonly #ofDocument: Rule[] = [];

  on(selector: string, handlers: Handlers): this {
    this.#ofElements.push({ matches: parseSelector(`${selector}`), handlers });
    return this;
  }

  onDocument(handlers: Handlers): this {
    this.#ofDocument.push({ handlers });
    return this;
  }

  transform(response: Response): Response {
    if (!isResponse(response)) throw new TypeError('HTMLRewriter transforms a Response');
    const type = response.headers.get('content-type') ?? '';
    // Apps pass all their responses through it, and decoding would damage these.
    if (!response.body || /^(image|audio|video|font)\/(?!svg)|^application\/(?!.*(ml|json|script))/i.test(type))
      return new Response(response.body, response);
    const decoder = new TextDecoder(charset.exec(type)?.[1], { ignoreBOM: true });
    const chunks = response.body.values() as AsyncGenerator<Uint8Array>;
    const output = rewrite(chunks, decoder, new Rewriting([...this.#ofElements, ...this.#ofDocument]));
    const body = new ReadableStream<Uint8Array>({
      async pull(controller): Promise<void> {
        let next = await output.next();
        while (next.value === '') next = await output.next();
        if (next.done) controller.close();
        else controller.enqueue(utf8Encode(next.value));
      },
      cancel: (reason: unknown) => void chunks.return(reason),
    });
    const result = new Response(body, response);
    result.headers.delete('content-length');
    if (decoder.encoding !== 'utf-8') result.headers.set('content-type', type.replace(charset, '; charset=utf-8'));
    return result;
  }
}

expose({ HTMLRewriter });
