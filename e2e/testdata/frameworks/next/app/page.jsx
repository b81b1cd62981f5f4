import { getCloudflareContext } from '@opennextjs/cloudflare';
import { revalidatePath } from 'next/cache';
import { cookies } from 'next/headers';
import { redirect } from 'next/navigation';
import { rows } from '../../rows.js';

async function save(form) {
  'use server';
  await getCloudflareContext().env.NOTES.put('note', form.get('word'));
  if (form.get('word') === 'renewed') revalidatePath('/cached/one');
  (await cookies()).set('word', form.get('word'));
  redirect('/?word=saved');
}

export default async function Page({ searchParams }) {
  const { word = 'row' } = await searchParams;
  return (
    <main>
      <form action={save}><input name="word" /></form>
      <table><tbody>{rows(word).map((r) => <tr key={r.id}><td>{r.name}</td><td>{r.price}</td></tr>)}</tbody></table>
    </main>
  );
}
