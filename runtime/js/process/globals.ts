// The globals that differ between a process and a Worker.

import { setLocalZone } from '../intl/local';
import process from '../node/process';

// Variables are always text, and a change of TZ applies at once.
process.env = new Proxy(process.env, {
  defineProperty(all, name, { value }): boolean {
    Object.defineProperty(all, name, { value: `${value}`, writable: true, enumerable: true, configurable: true });
    if (name === 'TZ') setLocalZone(all.TZ);
    return true;
  },
  deleteProperty(all, name): boolean {
    if (name === 'TZ') setLocalZone();
    return Reflect.deleteProperty(all, name);
  },
});
setLocalZone(process.env.TZ);

// The engine lacks these. The bundler's code for `using` falls back to the same symbols.
for (const name of ['dispose', 'asyncDispose']) {
  if (!(name in Symbol)) Object.defineProperty(Symbol, name, { value: Symbol.for(`Symbol.${name}`) });
}

// The fetch of undici calls this. Observers get no entries for resources.
Object.assign(Reflect.get(globalThis, 'performance'), { markResourceTiming(): void {} });

// Some apps send the text of a function to browsers, which lack the bundler's helper for names.
const setName = '((f,value)=>Object.defineProperty(f,"name",{value,configurable:true}))';
const { toString: textOf } = Function.prototype;
Object.assign(Function.prototype, {
  toString(this: unknown): string {
    const text = textOf.call(this);
    return text.includes('__name') ? text.replace(/(?<![\w$.#]|function |^)__name\d*(?=\((?![\w$,]*\)\{))/g, setName) : text;
  },
});
