// node:vm.

import { host } from '../core/host';
import { checkString, invalidType, nodeError } from '../node/errors';
import { Realm } from './realm';

interface Options {
  filename?: string;
  lineOffset?: number;
  timeout?: number;
  microtaskMode?: string;
  codeGeneration?: { strings?: boolean };
  contextCodeGeneration?: { strings?: boolean };
  contextExtensions?: object[];
  parsingContext?: object;
}
type Given = Options | string | undefined;

const constants = {
  DONT_CONTEXTIFY: Symbol('vm_context_no_contextify'),
  USE_MAIN_CONTEXT_DEFAULT_LOADER: Symbol('vm_dynamic_import_main_context_default'),
};

/** A subclass adds its private fields to the given object. */
class Existing {
  constructor(object: object) {
    // biome-ignore lint/correctness/noConstructorReturn: that is its purpose
    return object;
  }
}

/** A realm refers to its sandbox, so as the value of a WeakMap it might never be freed. */
class Context extends Existing {
  readonly #realm: Realm;

  constructor(sandbox: object, realm: Realm) {
    super(sandbox);
    this.#realm = realm;
  }

  static realmOf(object: object): Realm | undefined {
    return #realm in object ? object.#realm : undefined;
  }
}

/** Refuses the options on which a caller may rely, but which would have no effect. */
function optionsOf(given: Given = {}): Options {
  if (typeof given === 'string') return { filename: given };
  if (typeof given !== 'object' || !given) throw invalidType('options', 'of type object', given);
  const unsupported = {
    timeout: given.timeout !== undefined,
    microtaskMode: given.microtaskMode,
    codeGeneration: (given.codeGeneration ?? given.contextCodeGeneration)?.strings === false,
    contextExtensions: given.contextExtensions?.length,
  };
  for (const [name, isUsed] of Object.entries(unsupported)) {
    if (isUsed) throw nodeError(Error, 'ERR_METHOD_NOT_IMPLEMENTED', `wasmatrix lacks the option ${name} of node:vm`);
  }
  return given;
}

function scriptOf(code: unknown, options: Given): [file: string, source: string] {
  const { filename = 'evalmachine.<anonymous>', lineOffset = 0 } = optionsOf(options);
  checkString('options.filename', filename);
  return [filename, '\n'.repeat(Math.max(lineOffset, 0)) + `${code}`.replace(/^#!/, '//')];
}

function isContext(object: unknown): boolean {
  if (typeof object !== 'object' || !object) throw invalidType('object', 'of type object', object);
  return Context.realmOf(object) !== undefined;
}

function createContext(given: object | symbol = {}, options?: Given): object {
  optionsOf(options);
  const sandbox = given === constants.DONT_CONTEXTIFY ? undefined : (given as object);
  if (sandbox !== undefined && isContext(sandbox)) return sandbox;
  const realm = new Realm(sandbox);
  return new Context(sandbox ?? realm.global, realm);
}

function runInContext(code: unknown, context: object, options?: Given): unknown {
  if (!isContext(context)) throw invalidType('contextifiedObject', 'an vm.Context', context);
  return Context.realmOf(context)!.run(...scriptOf(code, options));
}

const runInNewContext = (code: unknown, sandbox?: object, options?: Given): unknown =>
  runInContext(code, createContext(sandbox, options), options);

const runInThisContext = (code: unknown, options?: Given): unknown => host.vmRun(...scriptOf(code, options), 0);

function compileFunction(code: unknown, parameters: string[] = [], options: Options = {}): unknown {
  checkString('code', code);
  const source = `(function (${parameters.join(', ')}) {${code.replace(/^#!/, '//')}\n})`;
  return options.parsingContext ? runInContext(source, options.parsingContext, options) : runInThisContext(source, options);
}

/** Compiled code belongs to one realm, so each run compiles the source again. */
class Script {
  readonly #file: string;
  readonly #source: string;

  constructor(code: unknown, options?: Given) {
    [this.#file, this.#source] = scriptOf(code, options);
    host.vmCheck(this.#file, this.#source);
  }

  runInContext(context: object, options?: Given): unknown {
    optionsOf(options);
    return runInContext(this.#source, context, this.#file);
  }

  runInNewContext(sandbox?: object, options?: Given): unknown {
    return this.runInContext(createContext(sandbox, options));
  }

  runInThisContext(options?: Given): unknown {
    optionsOf(options);
    return runInThisContext(this.#source, this.#file);
  }
}

export default {
  ...{ Script, compileFunction, constants, createContext, isContext, runInContext, runInNewContext, runInThisContext },
  createScript: (code: unknown, options?: Given) => new Script(code, options),
};
