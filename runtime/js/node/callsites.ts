// V8's call sites have more methods than the engine's. Express needs them to load.

interface Site {
  getFileName(): string | null;
  getFunctionName(): string | null;
  getLineNumber(): number;
  getColumnNumber(): number;
}

const hooks = Error as unknown as { prepareStackTrace: unknown };
const usual = hooks.prepareStackTrace;
hooks.prepareStackTrace = (_: Error, sites: Site[]): Site => Object.getPrototypeOf(sites[0]);
const prototype = new Error().stack as unknown as Site;
hooks.prepareStackTrace = usual;

for (const name of ['isAsync', 'isConstructor', 'isEval', 'isPromiseAll', 'isToplevel'])
  Reflect.set(prototype, name, () => false);
for (const name of ['getEvalOrigin', 'getMethodName', 'getThis', 'getTypeName']) Reflect.set(prototype, name, () => null);

export default Object.assign(prototype, {
  getScriptNameOrSourceURL: prototype.getFileName,
  toString(this: Site): string {
    return `${this.getFunctionName() ?? '<anonymous>'} (${this.getFileName()}:${this.getLineNumber()}:${this.getColumnNumber()})`;
  },
});
