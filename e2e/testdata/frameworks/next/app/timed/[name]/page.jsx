export { default } from '../../cached/[name]/page.jsx';

export const revalidate = 1;
export const generateStaticParams = () => [];
