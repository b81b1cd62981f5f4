import { initWasm, Resvg } from '@resvg/resvg-wasm';
import code from '@resvg/resvg-wasm/index_bg.wasm';
import bcrypt from 'bcryptjs';

await initWasm(code);

const stored = '$2b$10$abcdefghijklmnopqrstuuqflPDzB6gcMhKa1rZqKiun2YGL5sa2u';
const picture = '<svg xmlns="http://www.w3.org/2000/svg" width="900" height="600"><circle cx="300" cy="300" r="280" fill="teal"/></svg>';

export default {
  async fetch(request, env) {
    switch (new URL(request.url).pathname) {
      case '/login':
        return Response.json(await bcrypt.compare('secret', stored));
      case '/picture':
        return new Response(new Resvg(picture).render().asPng());
      case '/limit':
        for (let n = 0; n < 5; n++) if (!(await env.LIMITER.limit({ key: 'a' })).success) return Response.json(await env.LIMITER.limit({ key: 'b' }));
    }
    return new Response(null, { status: 404 });
  },
};
