export default { fetch: () => fetch('http://bank.internal/inner').catch((e) => new Response(e.message)) };
