import { redirect } from '@sveltejs/kit';
import { rows } from '../../../rows.js';

export const load = ({ url }) => ({ rows: rows(url.searchParams.get('word') ?? 'row') });

export const actions = {
  async default({ request, cookies }) {
    cookies.set('word', (await request.formData()).get('word'), { path: '/' });
    redirect(303, '/?word=saved');
  },
};
