import { use } from './use.js';

export default { fetch: async (request) => Response.json(await use(await request.json())) };
