export default {
  async fetch(request, env) {
    const id = new URL(request.url).pathname.slice(1)
    if (id) await env.DB.prepare('INSERT OR IGNORE INTO orders VALUES (?)').bind(id).run()
    else console.log('a visitor')
    return new Response('welcome')
  },
}
