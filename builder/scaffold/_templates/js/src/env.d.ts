/** What handlers get as env. It follows the component in wasmatrix.yaml. */
interface Env {
  DB: D1Database; // the capability sql
  // KV: KVNamespace; // the capability kv
  // BUCKET: R2Bucket; // the capability blob
  // QUEUE: Queue; // the capability queue
  // COMPONENTS: { auth: { fetch: typeof fetch } }; // the permission http:component:auth
  // API_KEY: string; // a variable or a secret
}
