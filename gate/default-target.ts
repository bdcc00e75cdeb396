/** The lattice as the module that `npm run chaos` passes to the lab. */
export { LATTICE as default } from './target.ts';
