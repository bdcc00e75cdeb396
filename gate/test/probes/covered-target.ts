/** The lattice with the probes of `npm run coverage`, which describes their build in an environment variable. */
import { lattice, type Build } from '../../target.ts';

export default lattice(JSON.parse(process.env['COVERED_BUILD'] ?? '{}') as Build);
