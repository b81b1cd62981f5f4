import { getCloudflareContext } from '@opennextjs/cloudflare';

export const revalidate = 3600;
export const generateStaticParams = () => [];

export default async function Cached() {
  return <main>{await getCloudflareContext().env.NOTES.get('note')}</main>;
}
