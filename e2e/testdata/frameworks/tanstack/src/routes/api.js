import { createFileRoute } from '@tanstack/react-router';

export const Route = createFileRoute('/api')({
  server: { handlers: { POST: async ({ request }) => Response.json({ got: await request.json() }) } },
});
