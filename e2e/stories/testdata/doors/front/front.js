async function call(request, env) {
  switch (new URL(request.url).pathname) {
    case '/props':
      return env.PROPS.fetch(request);
    case '/named':
      return env.NAMED.fetch(request.url, { method: 'POST', headers: request.headers, body: new Uint8Array(1 << 20) });
    case '/method':
      return new Response(await env.BANK.enter());
    case '/object':
      return new Response(await env.VAULT.get(env.VAULT.idFromName('main')).enter());
    case '/inner':
      return fetch('http://bank.internal/inner');
    case '/signed':
      return env.BANK.fetch('http://bank.test/?wasmatrix-blob=x', { headers: request.headers });
    default:
      return env.BANK.fetch(request);
  }
}

export default { fetch: (request, env) => call(request, env).catch((e) => new Response(e.message, { status: 502 })) };
