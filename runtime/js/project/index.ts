// node:module for a project. Packages replace the members whose names begin with _, so all calls go
// through the class.

import type { Callback } from '../core/context';
import { host } from '../core/host';
import { loadModule, offerModule } from '../core/modules';
import { settled } from '../fs/host';
import { invalidType, nodeError } from '../node/errors';
import { resolve, workingDirectory } from '../node/path';
import process from '../node/process';
import url, { fileURLToPath } from '../node/url';
import { bare, isBuiltin, loadBuiltin, platformForSharp, replacementOf, type Signature } from './builtins';
import { Evaluation, type Imported, namespaceOf, type Steps } from './evaluation';
import { directoryOf, fileAt, findModule, packageAround, packagePaths, readJSON, readText, type Search } from './resolve';
import { type Loader, threadOfTransports } from './transports';

/** The value of a project's script. See builder/jsbuild/project.go. */
export interface Project {
  dir: string;
  entry: string;
  mode: string;
  isModule: boolean;
  /** The directory with the translations of files. */
  translations: string;
  /** The files for the imports of TypeScript, by importer and name. They follow tsconfig.json. */
  links: Record<string, Record<string, string> | undefined>;
  /** Projects of version 0.6 have none. */
  signatures?: Signature[];
}

/** What a child runs in place of the entry: a script or code. flags are the others of node, with their values. */
export interface Program {
  script?: string;
  code?: string;
  prints?: boolean;
  flags: [flag: string, value: string][];
}

let project: Project;
let main: Module | undefined;
const evaluations = new WeakMap<Module, Evaluation>();

class Module {
  static Module = Module;
  static builtinModules = [...bare].sort();
  static isBuiltin = isBuiltin;
  static globalPaths: string[] = [];
  static _cache: Record<string, Module | undefined> = Object.create(null);
  static _extensions: Record<string, (module: Module, file: string) => void> = {
    '.js'(module, file) {
      const translation = fileAt(project.translations + file);
      if (translation && !host.projectIsStored(file)) run(module, file, readText(translation));
      else module._compile(readText(file), file);
    },
    '.json'(module, file) {
      module.exports = readJSON(file);
    },
    '.node'(_, file) {
      throw nodeError(Error, 'MODULE_NOT_FOUND', `${file} is a native add-on, which scripts can't load`);
    },
  };

  path: string;
  exports: unknown = {};
  filename: string | null = null;
  loaded = false;
  children: Module[] = [];
  paths: string[] = [];

  constructor(
    public id = '',
    public parent?: Module | null,
  ) {
    this.path = directoryOf(id);
    parent?.children?.push(this);
  }

  static createRequire(from: unknown): Callback {
    const file = `${from}`.startsWith('file:') ? fileURLToPath(`${from}`) : `${from}`;
    return requireOf(placed(new Module(file), file));
  }

  static wrap(source: string): string {
    return `(function (exports, require, module, __filename, __dirname) { ${source}\n});`;
  }

  static _nodeModulePaths(dir: string): string[] {
    return packagePaths(resolve(dir));
  }

  static _initPaths(): void {
    Module.globalPaths = (process.env.NODE_PATH ?? '').split(':').flatMap((dir) => (dir ? resolve(dir) : []));
  }

  static _resolveFilename(name: string, parent?: Module | null, _isMain?: boolean, options?: { paths?: string[] }): string {
    const parents = options?.paths?.map((dir) => placed(new Module(), `${resolve(dir)}/`)) ?? [parent];
    for (const from of parents) {
      const found = find(name, from, 'require');
      if (found) return found;
    }
    const requireStack: string[] = [];
    for (let at = parent; at; at = at.parent) requireStack.push(at.filename ?? at.id);
    const text = [`Cannot find module '${name}'\nRequire stack:`, ...requireStack].join('\n- ');
    throw Object.assign(nodeError(Error, 'MODULE_NOT_FOUND', text), { requireStack });
  }

  static _load(name: string, parent?: Module | null): unknown {
    const file = resolveOnce(name, parent);
    const own = fromNode(name, file, parent);
    if (own) return own;
    const module = moduleAt(file, parent);
    const evaluation = evaluations.get(module);
    if (evaluation?.pending) {
      throw nodeError(Error, 'ERR_REQUIRE_ASYNC_MODULE', `${file} or one of its imports has a top-level await: use import()`);
    }
    const exports = module.exports as object;
    if (!evaluation) return exports;
    if ('default' in exports) Reflect.defineProperty(exports, '__esModule', { value: true });
    return 'module.exports' in exports ? exports['module.exports'] : exports;
  }

  require(name: string): unknown {
    if (typeof name !== 'string') throw invalidType('id', 'of type string', name);
    return Module._load(name, this);
  }

  load(file: string): void {
    (Module._extensions[file.slice(file.lastIndexOf('.'))] ?? Module._extensions['.js'])(placed(this, file), file);
    this.loaded = true;
  }

  _compile(source: string, file: string): unknown {
    return run(this, file, Module.wrap(source.startsWith('#!') ? `//${source.slice(2)}` : source));
  }
}

function placed(module: Module, filename: string): Module {
  return Object.assign(module, { filename, paths: packagePaths(directoryOf(filename)) });
}

function find(name: string, parent: Module | null | undefined, condition: Search['condition']): string | undefined {
  if (isBuiltin(name)) return name;
  const linked = project.links[parent?.filename ?? '']?.[name];
  if (typeof linked === 'string') return linked;
  const dir = parent?.filename ? directoryOf(parent.filename) : workingDirectory.path;
  const paths = (parent?.paths ?? packagePaths(dir)).concat(Module.globalPaths);
  const extensions = Object.keys(Module._extensions);
  return findModule(name, { dir, paths, condition, extensions, isTyped: isTypeScript(parent) }, isBuiltin);
}

const isTypeScript = (module?: Module | null): boolean => /\.[cm]?tsx?$/.test(module?.filename ?? '');

/** The files by directory and name. Some functions call require each time that they run. */
const resolved = new Map<string, string>();

function resolveOnce(name: string, parent?: Module | null): string {
  const key = `${parent?.filename ? directoryOf(parent.filename) : workingDirectory.path}\0${isTypeScript(parent)}${name}`;
  if (!Module._cache[resolved.get(key) ?? '']) resolved.set(key, Module._resolveFilename(name, parent, false));
  return resolved.get(key)!;
}

const loader: Loader = { realImport: (name) => importLater(name, main), realRequire: (name) => Module._load(name, main) };

/** Returns the exports of a module that the node provides. */
function fromNode(name: string, file: string, parent?: Module | null): unknown {
  if (name.endsWith('worker_threads') && parent?.filename?.includes('/pino-abstract-transport/')) return threadOfTransports;
  if (file.endsWith('.wasm')) return (loadModule('wasmatrix:wasm') as Callback)(file.slice(project.dir.length + 1));
  if (file[0] !== '/') return loadBuiltin(file);
  return platformForSharp(name, parent?.filename ?? '/') ?? replacementOf(name, file, loader, project.signatures);
}

/** Returns the one instance of a file. A module that throws is forgotten. */
function moduleAt(file: string, parent?: Module | null): Module {
  const known = Module._cache[file];
  if (known) return known;
  const module = new Module(file, parent);
  if (file === project.entry && !main) {
    main = Object.assign(module, { id: '.', parent: null });
    Object.assign(process, { mainModule: main });
  }
  Module._cache[file] = module;
  try {
    module.load(file);
  } catch (error) {
    delete Module._cache[file];
    if (parent?.children) parent.children = parent.children.filter((child) => child !== module);
    throw error;
  }
  return module;
}

function requireOf(module: Module): Callback {
  const resolveName = (name: string, options?: object): string => Module._resolveFilename(name, module, false, options);
  resolveName.paths = (name: string) => (isBuiltin(name) ? null : name[0] === '.' ? [module.path] : module.paths);
  return Object.assign((name: string) => module.require(name), {
    resolve: resolveName,
    main: main && !evaluations.has(main) ? main : undefined,
    cache: Module._cache,
    extensions: Module._extensions,
  });
}

/** Runs the function of a file. Its parameters are those of builder/jsbuild/translate.go. */
function run(module: Module, file: string, source: string): unknown {
  const code = host.vmRun(file, source, 0) as Callback;
  const dynamic = (name: unknown): Promise<object> => importLater(name, module);
  const meta = code.length === 5 ? undefined : metaOf(module, file); // only a translation has other parameters
  if (source.startsWith('(function*') || source.startsWith('(async function*')) {
    const evaluation = new Evaluation(code(module, dynamic, meta) as Steps, (name) => importNow(name, module));
    evaluations.set(module, evaluation);
    return evaluation.start();
  }
  return code.call(module.exports, module.exports, requireOf(module), module, file, directoryOf(file), dynamic, meta);
}

function metaOf(module: Module, filename: string): object {
  const own = url.pathToFileURL(filename).href;
  const resolveName = (name: string): string => {
    if (/^(\.{0,2}\/|\w+:)/.test(name)) return new url.URL(name, own).href;
    const file = findImport(name, module);
    return file[0] === '/' ? url.pathToFileURL(file).href : file.replace(/^(node:)?/, 'node:');
  };
  return { url: own, filename, dirname: directoryOf(filename), main: module === main, resolve: resolveName };
}

function findImport(name: string, parent?: Module): string {
  const path = name.startsWith('file:') ? fileURLToPath(name) : name.replace(/\?.*/, '');
  const file = find(path, parent, 'import');
  if (file) return file;
  const what = /^[./]/.test(path) ? 'module' : 'package';
  throw nodeError(
    Error,
    'ERR_MODULE_NOT_FOUND',
    `Cannot find ${what} '${path}' imported from ${parent?.filename ?? project.dir}`,
  );
}

function importNow(name: string, parent?: Module): Imported {
  const file = findImport(name, parent);
  const own = fromNode(name, file, parent);
  if (own) return { namespace: namespaceOf(own) };
  const module = moduleAt(file);
  const evaluation = evaluations.get(module);
  return { namespace: evaluation ? (module.exports as object) : namespaceOf(module.exports), evaluation };
}

async function importLater(name: unknown, parent?: Module): Promise<object> {
  await undefined; // the importer's own top level ends first
  const { namespace, evaluation } = importNow(`${name}`, parent);
  await evaluation?.pending;
  return namespace;
}

/** Returns where a script without followsPWD starts: PWD counts only for a member of a workspace. */
export function usualDirectoryOf({ dir }: Project): string {
  const wanted = resolve(process.env.PWD ?? dir);
  return wanted.startsWith(`${dir}/`) && fileAt(`${wanted}/package.json`) ? wanted : dir;
}

/** Sets the variables of `npm start`. */
function setVariablesOfNpm(): void {
  process.env.PWD ??= workingDirectory.path;
  const file = `${packageAround(workingDirectory.path)?.dir ?? project.dir}/package.json`;
  const { name, version, config } = (fileAt(file) ? readJSON(file) : {}) as Record<string, unknown>;
  const set = (variable: string, value: unknown): void => {
    if (typeof value === 'object') for (const [key, inner] of Object.entries(value ?? {})) set(`${variable}_${key}`, inner);
    else if (value !== undefined) process.env[variable] ??= value === false ? '' : `${value}`;
  };
  set('npm_package', { name, version, config });
}

/** Makes the script of a child the entry. */
function enter({ script, flags }: Program): void {
  for (const [flag, file] of flags) {
    const isWanted = flag === '--env-file' || (flag === '--env-file-if-exists' && fileAt(settled(file)));
    if (isWanted) Reflect.get(process, 'loadEnvFile')(file);
  }
  project.entry = script ? Module._resolveFilename(script, null, true) : '';
  const translation = fileAt(project.translations + project.entry);
  project.isModule = translation ? /^\((async )?function\*/.test(readText(translation)) : false;
}

/** Runs the main module, or the code of node -e. */
function runMain(own?: Program): Promise<unknown> | undefined {
  if (own?.code === undefined) return evaluations.get(moduleAt(project.entry))?.pending;
  const file = resolve('[eval]');
  const code = own.prints ? `console.log(eval(${JSON.stringify(own.code)}))` : `(() => {${own.code}\n})()`; // it may declare module
  placed(new Module('[eval]'), file)._compile(code, file);
  return undefined;
}

/** Runs the modules of NODE_OPTIONS and the main module. It returns a promise unless all are CommonJS. */
export function start(given: Project, own?: Program): Promise<unknown> | undefined {
  project = given;
  if (own) {
    enter(own);
  } else {
    process.env.NODE_ENV ??= project.mode;
    setVariablesOfNpm();
    Object.assign(process.argv, { 1: project.entry });
  }
  for (const [name, value] of Object.entries(loadModule('node:module') as object)) {
    if (!(name in Module)) Reflect.set(Module, name, value);
  }
  offerModule('node:module', () => Module);
  Reflect.deleteProperty(globalThis, 'require');
  Module._initPaths();
  const imports: string[] = [];
  const options = (process.env.NODE_OPTIONS ?? '').matchAll(/(?:^|\s)(-r|--require|--import)[\s=]+"?([^\s"]+)/g);
  for (const [flag, name] of [...Array.from(options, (match) => match.slice(1)), ...(own?.flags ?? [])]) {
    if (flag === '--import') imports.push(name);
    else if (flag === '-r' || flag === '--require') Module._load(name);
  }
  if (!given.isModule && imports.length === 0) return runMain(own);
  return (async () => {
    for (const name of imports) await importLater(name);
    await undefined; // Node.js evaluates a module in a microtask
    await runMain(own);
  })();
}
