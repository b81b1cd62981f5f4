// Globals that scripts expect, but don't have. They must stay undefined, because packages test for them.

const ofNode = "import 'node:process' or another module of Node.js to get it, or set the flag nodejs_compat";
const ofBrowsers = 'this code is for browsers; scripts run on a server';
const noFiles = 'a bundle has no files; import the file instead, or run the script as a process';

const reasons: Record<string, string | undefined> = {
  WebAssembly: 'only projects, and scripts that import a .wasm file have it',
  HTMLRewriter: 'this script was bundled without it; deploy it again',
  EventSource: "wasmatrix lacks it; read the stream of fetch's response",
  XMLHttpRequest: 'use fetch',
  Worker: 'a script has one thread; use the synchronous functions of the package, or a queue',
  Buffer: ofNode,
  process: ofNode,
  global: ofNode,
  window: ofBrowsers,
  document: ofBrowsers,
  __dirname: noFiles,
  __filename: noFiles,
};

/** Adds the reason to the message of the engine's error for such a global. */
export function explainAbsence(error: ReferenceError): void {
  const name = /^(\w+) is not defined$/.exec(error.message)?.[1] ?? '';
  if (Object.hasOwn(reasons, name)) Reflect.set(error, 'message', `${error.message}: ${reasons[name]}`);
}
