// Like app.js, for the parts of the larger library.

import { AsyncLocalStorage } from 'node:async_hooks';
import { Readable } from 'node:stream';
import { gzip } from 'node:zlib';
import { env, exports, WorkerEntrypoint, withEnv } from 'cloudflare:workers';
import { serve, streamOf } from './record.js';

async function context(bindings, record) {
  const storage = new AsyncLocalStorage();
  const thenable = (see) => ({ then: (resolve) => resolve(see()) });
  // Each case begins in one context. What it returns is called in another.
  for (const [name, begin] of Object.entries({
    await: (see) => void (async () => (await 0, see()))(),
    'returned thenable': (see) => void (async () => (await 0, thenable(see)))(),
    'resolved thenable': (see) => void new Promise((resolve) => resolve(thenable(see))),
    generator: (see) => void Array.fromAsync((async function* () { yield 1; see(); })()),
    'later promise'(see) {
      const { promise, resolve } = Promise.withResolvers();
      promise.finally(see);
      return resolve;
    },
    timer: (see) => void setTimeout(see),
    microtask: (see) => queueMicrotask(see),
    binding: (see) => void bindings.KV.get('none').then(see),
    abort(see) {
      const controller = new AbortController();
      controller.signal.onabort = see;
      return () => controller.abort();
    },
    pull(see) {
      const stream = new ReadableStream({ pull: (c) => c.close(see()) }, { highWaterMark: 0 });
      return () => stream.getReader().read();
    },
    cancel(see) {
      const stream = new ReadableStream({ cancel: see });
      return () => stream.cancel();
    },
    write(see) {
      const stream = new WritableStream({ write: see });
      return () => stream.getWriter().write(1);
    },
    flush(see) {
      const stream = new TransformStream({ flush: see });
      return () => new Response(streamOf('a').pipeThrough(stream)).text();
    },
    'own pipe': (see) => void streamOf('a').pipeThrough(new TransformStream({ transform: see })).pipeTo(new WritableStream()),
    'stream of Node': (see) => void Readable.from([1]).on('end', see).resume(),
    zlib: (see) => gzip('a', see),
    rewriter: (see) => void new HTMLRewriter().on('a', { element: see }).transform(new Response('<a>')).text(),
  })) {
    await record(name, () => new Promise((resolve) => {
      const next = storage.run('first', begin, () => resolve(storage.getStore()));
      setTimeout(() => next && storage.run('second', next), 5);
    }));
  }
  await record('afterwards', () => storage.getStore());
  await record('withEnv', async () => [await withEnv({ A: 1 }, async () => (await 0, { ...env })), env.A, typeof env.KV]);
  await record('exports', async () => [await exports.Greeter({ props: { word: 'hi' } }).greet({ name: 'a' }), exports.None]);
  await record('fetch of exports', async () => (await exports.Greeter.fetch('http://a/b')).text());
  await record('no method', () => exports.Greeter.none());
}

export class Greeter extends WorkerEntrypoint {
  greet({ name }) {
    return `${this.ctx.props.word} ${name}`;
  }

  fetch(request) {
    return new Response(request.url);
  }
}

async function html(_, record) {
  const page = `<!DOCTYPE html><title>a<b></title><UL id=list class='x y'><li lang=en-US>ü &amp; 1 < 2</li><!-- c --><li><a HREF = "/a?b&amp;c" hidden>l<br>k</a></li></UL><script>if (a<b) "<a>"</script><svg><path d=M/><g /></svg><img src=x /><p`;
  // The result must not depend on where the chunks end.
  async function rewrite(prepare) {
    const results = [];
    for (const chunks of [[page], Array.from(new TextEncoder().encode(page), (byte) => Uint8Array.of(byte))]) {
      const seen = [];
      const text = await prepare(new HTMLRewriter(), (...what) => void seen.push(...what)).transform(new Response(streamOf(...chunks))).text();
      results.push(`${text === page ? 'unchanged' : text} ${seen.join('')}`);
    }
    return results[0] === results[1] ? results[0] : results;
  }
  for (const selector of ['*', 'ul > li:nth-child(2) a', 'ul>a', '#list.y, img', '[lang|=en]', '[href^="/A" i]', 'li:not(:first-of-type)', 'ul :nth-child(odd)', 'svg *', 'a + b', ':hover', '']) {
    await record(`selector ${selector}`, () => rewrite((r, see) => r.on(selector, { element: (e) => see(`(${e.tagName} ${[...e.attributes]})`) })).catch((e) => e.name));
  }
  for (const [name, element] of Object.entries({
    around: (e) => e.before('1<').before('2').after('3').after('4').prepend('5').prepend('6').append('7').append('<8>', { html: true }),
    attributes: (e) => e.setAttribute('href', '"&').setAttribute('New', '').removeAttribute('HIDDEN'),
    rename: (e) => (e.tagName = 'x-y'),
    replace: (e) => e.before('1').after('2').replace('<r>'),
    remove: (e) => e.remove(),
    unwrap: (e) => e.removeAndKeepContent(),
    inner: async (e) => (await scheduler.wait(1), e.append('lost').setInnerContent(new Response('<i>'), { html: true })),
    end: (e) => e.tagName === 'a' && e.onEndTag((end) => void end.before(end.name).after('!')),
  })) {
    await record(name, () => rewrite((r) => r.on('a, img', { element: async (e) => void (await element(e)) })));
  }
  await record('text', () => rewrite((r, see) => r.on('li, script, title', { text: (t) => see(t.text, t.lastInTextNode ? '|' : '') })));
  await record('document', () => rewrite((r, see) => r.onDocument({
    doctype: (d) => see(d.name, `${d.publicId}`),
    comments: (c) => void (c.text += 'more'),
    text: (t) => void t.replace(t.text.toUpperCase(), { html: true }),
    end: (end) => void end.append('<end>'),
  })));
  await record('failure', () => rewrite((r) => r.on('a', { element() { throw new RangeError('mine'); } })));
}

export default { fetch: serve({ context, html }) };
