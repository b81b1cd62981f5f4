export default {
  async fetch(_request, env) {
    await env.SEEN.put('last', env.PLACE);
    return new Response(`seen at ${await env.SEEN.get('last')}`);
  },
};
