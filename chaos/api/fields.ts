/** How the fields of several calls of `use` add up. */
import type { TargetFields } from './types.ts';

export function merged(before: TargetFields, added: TargetFields): TargetFields {
  const byName = (['services', 'clients', 'env', 'variables', 'claims'] as const)
    .filter((field) => before[field] !== undefined)
    .map((field) => [field, { ...before[field], ...added[field] }] as const);
  const all: TargetFields = { ...before, ...added, ...Object.fromEntries(byName) };
  const services = Object.entries(all.services ?? {}).map(
    ([name, one]) => [name, { ...before.services?.[name], ...one }] as const,
  );
  // These are two ways to say what the lab's clients do.
  const ways = ['steady', 'adapter'] as const;
  const way = ways.some((one) => one in added) && Object.fromEntries(ways.map((one) => [one, added[one]]));
  return { ...all, ...way, ...(all.services && { services: Object.fromEntries(services) }) };
}
