import { redirect } from 'react-router';
import { rows } from '../../rows.js';

export const loader = ({ request }) => rows(new URL(request.url).searchParams.get('word') ?? 'row');

export async function action({ request }) {
  return redirect('/?word=saved', { status: 303, headers: { 'set-cookie': `word=${(await request.formData()).get('word')}` } });
}

export default function Page({ loaderData }) {
  return <main><table><tbody>{loaderData.map((r) => <tr key={r.id}><td>{r.name}</td><td>{r.price}</td></tr>)}</tbody></table></main>;
}
