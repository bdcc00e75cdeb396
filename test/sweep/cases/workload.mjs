// One plain workload for each case in CASE. It knows no fault.
import { cases } from './frame/tools.cjs';

export const workloads = Object.fromEntries(
  cases().map(({ name, hasItems }) => {
    const use = ({ url, id, signal }) => fetch(`${url}/${name}/${id}`, { method: 'POST', signal });
    const list = async ({ url, signal }) => (await fetch(`${url}/${name}`, { signal })).json();
    return [name, { every: 200, ...(hasItems ? { submit: use, list } : { calls: { use } }) }];
  }),
);
