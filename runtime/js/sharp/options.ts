// Translates the options that sharp has collected into those of options.go.

import { isDeepEqual } from '../node/equal';

export type Options = Record<string, unknown>;

const names = (text: string): string[] => text.trim().split(/\s+/);

/** The options that options.go has. */
const used = names(`rotateBefore orientBefore angle rotationAngle rotationBackground flip flop
  leftOffsetPre topOffsetPre widthPre heightPre leftOffsetPost topOffsetPost widthPost heightPost
  width height canvas position resizeBackground withoutEnlargement withoutReduction kernel fastShrinkOnLoad
  extendLeft extendTop extendRight extendBottom extendWith extendBackground
  flatten flattenBackground greyscale blurSigma minAmpl precision removeAlpha ensureAlpha colourspace
  formatOut fileOut keepMetadata withIccProfile withMetadataOrientation withMetadataDensity timeoutSeconds
  jpegQuality jpegProgressive jpegOptimiseCoding jpegChromaSubsampling pngCompressionLevel pngBitdepth
  webpQuality webpEffort webpLossless webpNearLossless webpExact`);

const usedOfInput = names(`file limitInputPixels limitInputChannels autoOrient ignoreIcc pages
  rawWidth rawHeight rawChannels rawPremultiplied createWidth createHeight createChannels createBackground`);

/**
 * The other options that need no refusal: those that this file or the package itself reads, those of
 * formats that are refused, and those that only trade the size of a file against time.
 */
const harmless = new RegExp(
  `^(${names(`input composite streamOut typedArrayOut resolveWithObject debuglog queueListener loop delay
  useExifOrientation rotateBeforePreExtract withMetadata withMetadataIcc (jpeg|png|webp|gif|tiff|heif|jp2|jxl|tile|pdf)[A-Z].*`).join(
    '|',
  )})$`,
);

const harmlessOfInput = /^(buffer|failOn|unlimited|sequentialRead|density|(svg|pdf|tiff|jp2|openSlide)[A-Z].*)$/;

/** Finds the method, or the option of the constructor, that has set an option. */
const origins: [RegExp, string][] = [
  [/^(brightness|saturation|hue|lightness)$/, 'modulate()'],
  [/^conv/, 'convolve()'],
  [/^bandBool/, 'bandbool()'],
  [/^joinChannel/, 'joinChannel()'],
  [/^colourspace/, 'pipelineColourspace()'],
  [/^withMetadataStrs$/, 'withExif()'],
  [/^rawDepth$/, 'other depths than uchar'],
  [/^(text|join|page$)/, 'the option $1'],
  [/^createNoise/, 'the option noise'],
  [/^(create|raw)PageHeight$/, 'animations'],
  [/^(withExif|withXmp|\w+GainMap|extractChannel|[a-z]+)/, '$1()'],
];

function refuse(option: string): never {
  const [pattern, origin] = origins.find(([pattern]) => pattern.test(option)) ?? [/.*/, '$&'];
  throw new Error(`wasmatrix's sharp doesn't support ${pattern.exec(option)![0].replace(pattern, origin)}`);
}

/**
 * Returns the options that are used. Any other must be harmless or have its default. So a later
 * version's new option is refused only if a program sets it.
 */
function pick(given: Options, defaults: Options, usedNames: string[], isHarmless: RegExp): Options {
  for (const name in given) {
    const isKnown = given[name] === defaults[name] || usedNames.includes(name) || isHarmless.test(name);
    if (!isKnown && !isDeepEqual(given[name], defaults[name], true)) refuse(name);
  }
  return Object.fromEntries(usedNames.map((name) => [name, given[name]]));
}

/** Translates the options of one version of the package. */
export class Translator {
  /** The loaders of libvips that sharp.block has blocked. */
  readonly #blocked = new Set<string>();
  #defaults?: Options;

  constructor(readonly newOptions: () => Options) {}

  get defaults(): Options {
    this.#defaults ??= this.newOptions();
    return this.#defaults;
  }

  /** An operation stands for all whose names begin with its own. */
  block(operations: string[], blocks: boolean): void {
    for (const loader of Object.keys(loaders).flatMap((name) => [`${name}Buffer`, `${name}File`])) {
      if (!operations.some((operation) => loader.startsWith(operation))) continue;
      if (blocks) this.#blocked.add(loader);
      else this.#blocked.delete(loader);
    }
  }

  input(given: Options): Options {
    const defaults = { ...(this.defaults.input as Options), page: 0, rawDepth: 'uchar', rawPageHeight: 0, createPageHeight: 0 };
    const isBlocked = (name: string): boolean => this.#blocked.has(name + (given.file ? 'File' : 'Buffer'));
    const blocked = Object.keys(loaders).flatMap((name) => (isBlocked(name) ? loaders[name] : []));
    return { ...pick(given, defaults, usedOfInput, harmlessOfInput), blocked: blocked.join(' ') };
  }

  pipeline(given: Options): Options {
    const options = pick(given, this.defaults, used, harmless);
    const input = this.input(given.input as Options);
    // Versions before 0.34.4, 0.34 and 0.33 have other names.
    options.rotateBefore ??= given.rotateBeforePreExtract;
    options.orientBefore ??= given.rotateBeforePreExtract;
    input.autoOrient ??= given.useExifOrientation;
    if (given.useExifOrientation) options.angle = 0;
    options.minAmpl ??= 0.2;
    if (given.withMetadata) Object.assign(options, { keepMetadata: 0b1111, withIccProfile: given.withMetadataIcc || 'srgb' });
    return { ...options, input };
  }

  overlays({ composite }: Options): string[] {
    return (composite as Options[]).map((overlay) => JSON.stringify({ ...overlay, input: this.input(overlay.input as Options) }));
  }
}

const loaders: Record<string, string> = {
  VipsForeignLoadJpeg: 'jpeg',
  VipsForeignLoadPng: 'png',
  VipsForeignLoadWebp: 'webp',
  VipsForeignLoadNsgif: 'gif',
};
