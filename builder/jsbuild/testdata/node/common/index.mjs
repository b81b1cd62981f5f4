export const skipIfSQLiteMissing = () => {};
export { mustCall } from './index.js';
