export default {
  compatibilityDate: '2026-09-01',
  nitro: { preset: 'cloudflare_module', cloudflare: { deployConfig: true, nodeCompat: true, wrangler: { name: 'nuxt' } } },
};
