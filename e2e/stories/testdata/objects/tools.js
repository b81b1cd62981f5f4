export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms, ms));

export const show = (value) =>
  JSON.stringify(value, function (key, plain) {
    const v = this[key];
    if (v === undefined || typeof v === 'bigint' || v instanceof RegExp || Number.isNaN(v)) return `${typeof v} ${v}`;
    if (v instanceof Date) return { Date: +v };
    if (v instanceof ArrayBuffer) return { ArrayBuffer: [...new Uint8Array(v)] };
    return v instanceof Map || v instanceof Set || ArrayBuffer.isView(v) ? { [v.constructor.name]: [...v] } : plain;
  });

/** Returns the result of a function, or its error with the marks that callers look for. */
export async function tried(f) {
  try {
    return await f();
  } catch (e) {
    return `${e.name}: ${e.message} ${['remote', 'durableObjectReset', 'retryable', 'code'].filter((mark) => e[mark])}`.trim();
  }
}

/** For errors whose messages give advice that differs. */
export const kind = async (f) => `${await tried(f)}`.split(':')[0];

export async function until(f) {
  while (!(await f())) await sleep(20);
}

/** Opens a WebSocket, and returns it with a function that returns its next message, or its end. */
export async function connect(stub, path) {
  const { webSocket: ws } = await stub.fetch(`http://object${path}`, { headers: { Upgrade: 'websocket' } });
  const got = [];
  ws.accept();
  ws.addEventListener('message', (e) => got.push(e.data));
  ws.addEventListener('close', (e) => got.push([e.code, e.reason]));
  const next = async (message) => {
    if (message) ws.send(message);
    await until(() => got.length > 0);
    return got.shift();
  };
  return [next, ws];
}
