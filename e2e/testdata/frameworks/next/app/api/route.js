import { headers } from 'next/headers';

export async function POST(request) {
  return Response.json({ got: await request.json(), type: (await headers()).get('content-type') });
}
