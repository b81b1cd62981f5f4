// This Worker gives its host work: a GET uses the CPU, and a POST stores and reads 8 MiB.

// The history keeps each content, and the simulated disks keep the history in memory.
const contents = 64;

async function serve({ method }, { BUCKET }) {
  if (method === 'POST') {
    await BUCKET.put('large', new Uint8Array(8 << 20).fill(Math.random() * contents));
    const stored = await BUCKET.get('large');
    return new Response(`${(await stored.arrayBuffer()).byteLength}`);
  }
  let sum = 0;
  for (let n = 0; n < 3e6; n++) sum += Math.sqrt(n);
  return new Response(`${sum}`);
}

export default {
  fetch: (request, env) => serve(request, env).catch((error) => new Response(`${error}`, { status: 500 })),
};
