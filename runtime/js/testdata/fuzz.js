// Makes the calls that FuzzHostFunctions has chosen. An argument may be a part of an earlier result, such as a handle.
export default {
  async fetch(request) {
    const earlier = { number: [], string: [], object: [] };
    const remember = (v) => (Array.isArray(v) ? v.forEach(remember) : v && earlier[typeof v]?.push(v));
    const valueOf = (v) => {
      if (Array.isArray(v)) return v.map(valueOf);
      if (v?.earlier) return earlier[v.earlier].at(-1 - (v.index % earlier[v.earlier].length));
      if (v?.bytes !== undefined) return Uint8Array.fromBase64(v.bytes);
      if (v?.zeros) return (earlier[v.zeros] ??= new Uint8Array(v.zeros)); // an instance's memory must stay
      if (v?.number) return Number(v.number);
      return v ?? undefined;
    };
    for (const [name, ...args] of JSON.parse(testHost.environment().at(-1))) {
      try {
        const result = testHost[name](...valueOf(args));
        remember(result instanceof Promise ? await Promise.race([result, scheduler.wait(5)]) : result);
      } catch (error) {
        if (/internal error/.test(error?.message)) testHost.print(2, `BUG in ${name}: ${error.message}`);
      }
    }
    return new Response(request.url);
  },
};
