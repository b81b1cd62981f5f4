// The binding of a class, with its ids and stubs.

import { checkInternal, internal, required } from '../core/idl';
import { host } from './host';
import { Fetcher } from './stub';

export class DurableObjectId {
  readonly #text: string;
  declare readonly name: string | undefined;
  declare readonly jurisdiction: undefined;

  constructor(key: unknown, text: string, name?: string) {
    checkInternal(key);
    this.#text = text;
    this.name = name;
  }

  toString(): string {
    return this.#text;
  }

  equals(other: DurableObjectId): boolean {
    return this.#text === other.#text;
  }
}

class DurableObject extends Fetcher {
  readonly id: DurableObjectId;
  readonly name: string | undefined;

  constructor(binding: string, id: DurableObjectId) {
    super({ target: binding, id: id.toString(), name: id.name });
    this.id = id;
    this.name = id.name;
  }
}

function checkNoJurisdiction(name: unknown): void {
  if (name === undefined || name === null) return;
  throw new Error('wasmatrix has no jurisdictions: all objects are on the voters of your cluster, so leave that out');
}

export class DurableObjectNamespace {
  readonly #binding: string;

  constructor(key: unknown, binding: string) {
    checkInternal(key);
    this.#binding = binding;
  }

  newUniqueId(options?: { jurisdiction?: string | null }): DurableObjectId {
    checkNoJurisdiction(options?.jurisdiction);
    return new DurableObjectId(internal, host.objectNewID(this.#binding));
  }

  idFromName(given: string): DurableObjectId {
    required('idFromName', arguments.length, 1);
    const name = `${given}`;
    return new DurableObjectId(internal, host.objectNewID(this.#binding, name), name);
  }

  idFromString(given: string): DurableObjectId {
    const text = `${given}`.toLowerCase();
    if (!/^[0-9a-f]{64}$/.test(text)) throw new TypeError('Invalid Durable Object ID: must be 64 hex digits');
    return this.#checked(new DurableObjectId(internal, text));
  }

  #checked(id: DurableObjectId): DurableObjectId {
    if (!host.objectHasID(this.#binding, id.toString()))
      throw new TypeError('Durable Object ID is not valid for this namespace.');
    return id;
  }

  get(id: DurableObjectId): DurableObject {
    if (!(id instanceof DurableObjectId)) throw new TypeError('get needs an id: use idFromName, idFromString or getByName');
    return new DurableObject(this.#binding, this.#checked(id));
  }

  getByName(name: string): DurableObject {
    return new DurableObject(this.#binding, this.idFromName(name));
  }

  jurisdiction(name?: string | null): DurableObjectNamespace {
    checkNoJurisdiction(name);
    return this;
  }
}
