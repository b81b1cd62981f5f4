import { createFileRoute } from '@tanstack/react-router';
import { createServerFn } from '@tanstack/react-start';
import { rows } from '../../../rows.js';

const load = createServerFn().handler(({ data }) => rows(data));

export const Route = createFileRoute('/')({
  loader: ({ location }) => load({ data: location.search.word ?? 'row' }),
  component: () => (
    <main><table><tbody>{Route.useLoaderData().map((r) => <tr key={r.id}><td>{r.name}</td><td>{r.price}</td></tr>)}</tbody></table></main>
  ),
});
