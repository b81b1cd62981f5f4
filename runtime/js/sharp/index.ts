// What the package sharp gets in place of its native add-on.

import type { Callback } from '../core/context';
import { host } from '../core/host';
import { promises } from '../fs/promises';
import { wrap } from '../node/buffer';
import { inNextTask } from '../node/tasks';
import { type Options, Translator } from './options';

declare module '../core/host' {
  interface Host {
    sharpMetadata(options: string, contents: Uint8Array[], overlays: string[]): [Options, ...Uint8Array[]];
    sharpPipeline(options: string, contents: Uint8Array[], overlays: string[]): Promise<[Uint8Array, Options]>;
    sharpStats(options: string, contents: Uint8Array[], overlays: string[]): Promise<Options>;
  }
}

type Sharp = new () => { options: Options };

const files = promises as typeof promises & { readFile(path: string): Promise<Uint8Array> };

async function contentOf({ file, buffer }: Options): Promise<Uint8Array> {
  if (typeof file !== 'string') return (buffer as Uint8Array | undefined) ?? new Uint8Array();
  try {
    return await files.readFile(file);
  } catch (cause) {
    const hint = file.includes('<svg') ? `, did you mean sharp(Buffer.from('${file.slice(0, 8)}...')?` : `: ${file}`;
    throw new Error(`Input file is missing${hint}`, { cause });
  }
}

async function metadata(input: Options, given: Options): Promise<Options> {
  const content = await contentOf(given);
  const [result, ...parts] = host.sharpMetadata(JSON.stringify({ input }), [content], []);
  for (const [n, name] of ['exif', 'icc', 'xmp', 'iptc'].entries()) if (parts[n].length > 0) result[name] = wrap(parts[n]);
  for (let at = 4; at < parts.length; at += 2) {
    result.comments ??= [];
    (result.comments as object[]).push({ keyword: `${wrap(parts[at])}`, text: `${wrap(parts[at + 1])}` });
  }
  if (result.xmp) result.xmpAsString = `${result.xmp}`;
  if (result.format !== 'raw') result.mediaType = `image/${result.format}`;
  if (given.buffer) result.size = content.length;
  const frames = Math.min(input.pages === -1 ? Infinity : Number(input.pages ?? 1), Number(result.pages ?? 1));
  if (frames > 1) Object.assign(result, { pageHeight: result.height, height: Number(result.height) * frames });
  const { width, height, orientation } = result;
  const autoOrient = Number(orientation) >= 5 ? { width: height, height: width } : { width, height };
  return { ...result, hasProfile: 'icc' in result, autoOrient };
}

/** Returns the arguments of the callback. A program may change its options as soon as this has returned a promise. */
async function pipeline(options: Options, overlays: string[], { input, composite, typedArrayOut }: Options): Promise<unknown[]> {
  const text = JSON.stringify(options);
  const inputs = [input, ...(composite as Options[]).map((overlay) => overlay.input)] as Options[];
  const [bytes, info] = await host.sharpPipeline(text, await Promise.all(inputs.map(contentOf)), overlays);
  if (!options.fileOut) return [typedArrayOut ? bytes : wrap(bytes), info];
  await files.writeFile(options.fileOut, bytes);
  return [info];
}

/** The package expects all names of the real one. */
function formats(): Options {
  const suffixes: Record<string, string[] | undefined> = {
    jpeg: ['.jpg', '.jpeg', '.jpe', '.jfif'],
    png: ['.png'],
    webp: ['.webp'],
    gif: ['.gif'],
  };
  const ways = (works: boolean, file = works): object => ({ file, buffer: works, stream: works });
  const all: Options = { raw: { id: 'raw', input: ways(true, false), output: ways(true, false) } };
  for (const id of 'jpeg png webp tiff magick openslide dz ppm fits gif svg heif pdf vips jp2 jp2k jxl rad dcraw'.split(' ')) {
    const fileSuffix = suffixes[id];
    all[id] = { id, input: fileSuffix ? { ...ways(true), fileSuffix } : ways(false), output: ways(!!fileSuffix && id !== 'gif') };
  }
  return all;
}

/** Stands in for the modules with which sharp chooses a binary. They would try to start other programs. */
export const platform = {
  GLIBC: 'glibc',
  MUSL: 'musl',
  familySync: () => null,
  isNonGlibcLinuxSync: () => false,
  runtimePlatformArch: () => 'wasm32',
};

/** Returns the add-on for one copy of the package. loadConstructor returns the exports of that copy's file. */
export function addOn(loadConstructor: () => Sharp | { default: Sharp }): Options {
  const translator = new Translator(() => {
    const loaded = loadConstructor();
    return new ('default' in loaded ? loaded.default : loaded)().options;
  });
  const inputOf = (given: Options): Options => translator.input(given.input as Options);
  let running = 0;
  return {
    metadata: (given: Options, done: Callback) => inNextTask(() => metadata(inputOf(given), given.input as Options), done),
    stats(given: Options, done: Callback) {
      const compute = async (text: string): Promise<Options> =>
        host.sharpStats(text, [await contentOf(given.input as Options)], []);
      inNextTask(() => compute(JSON.stringify({ input: inputOf(given) })), done);
    },
    pipeline(given: Options, done: Callback) {
      const notify = given.queueListener as Callback;
      inNextTask(
        () => pipeline(translator.pipeline(given), translator.overlays(given), given),
        (error, results = []) => {
          running--;
          done(error, ...results);
          notify(Math.max(running - 1, 0));
        },
      );
      notify(++running);
    },
    block: (operations: string[], blocks: boolean) => translator.block(operations, blocks),
    format: formats,
    counters: () => ({ queue: Math.max(running - 1, 0), process: Math.min(running, 1) }),
    // The node has no cache of pictures, and works on one at a time for each process.
    cache: () => ({ memory: { current: 0, high: 0, max: 0 }, files: { current: 0, max: 0 }, items: { current: 0, max: 0 } }),
    concurrency: () => 1,
    simd: () => false,
    libvipsVersion: () => ({ semver: '0.0.0', isGlobal: true, isWasm: false }),
    _isUsingJemalloc: () => true,
  };
}
