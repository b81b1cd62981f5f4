// util.MIMEType and util.MIMEParams.

import { formatMediaType, isToken, parseMediaType } from '../http/mime';
import { nodeError } from '../node/errors';

function refuse(part: string, text: string): never {
  throw nodeError(TypeError, 'ERR_INVALID_MIME_SYNTAX', `${JSON.stringify(text)} is not valid as a MIME ${part}`);
}

const token = (part: string, text: unknown): string => (isToken(`${text}`) ? `${text}` : refuse(part, `${text}`));

export class MIMEParams extends Map<string, string> {
  override set(name: string, value: string): this {
    if (/[^\t -~\x80-\xff]/.test(value)) refuse('parameter value', value);
    return super.set(token('parameter name', name), `${value}`);
  }

  override get(name: string): string {
    return (super.get(name) ?? null) as string;
  }

  override toString(): string {
    return formatMediaType({ essence: '', parameters: this }).slice(1);
  }

  toJSON(): string {
    return this.toString();
  }
}

export class MIMEType {
  #type: string;
  #subtype: string;
  readonly #params: MIMEParams;

  constructor(text: unknown) {
    const { essence, parameters } = parseMediaType(`${text}`) ?? refuse('type', `${text}`);
    [this.#type, this.#subtype] = essence.split('/');
    this.#params = new MIMEParams(parameters);
  }

  get type(): string {
    return this.#type;
  }

  set type(text: string) {
    this.#type = token('type', text).toLowerCase();
  }

  get subtype(): string {
    return this.#subtype;
  }

  set subtype(text: string) {
    this.#subtype = token('subtype', text).toLowerCase();
  }

  get essence(): string {
    return `${this.#type}/${this.#subtype}`;
  }

  get params(): MIMEParams {
    return this.#params;
  }

  toString(): string {
    return formatMediaType({ essence: this.essence, parameters: this.#params });
  }

  toJSON(): string {
    return this.toString();
  }
}
