/**
 * Parses the option `from` of the faults that affect the connections to a node. The option names the side that opens
 * the connections: services, nodes, or the test's own process.
 */
import { z } from 'zod';
import { TEST_PROCESS } from '../../core/link.ts';
import type { Layout } from '../../core/scenario/scenario.ts';

/** The option `from` in a scenario file, which is either one name or a list of names. */
export const SourceNames = z.union([z.string(), z.array(z.string()).min(1)]).optional();
type SourceNames = z.infer<typeof SourceNames>;

/** Returns the field `from` of the fault's spec, in which each service is replaced by its nodes. */
export function resolveSources(names: SourceNames, layout: Layout): { readonly from?: readonly string[] } {
  if (names === undefined) return {};
  return { from: [names].flat().flatMap((name) => resolveSource(name, layout)) };
}

/** Returns an error message if one of the names is unknown, and null otherwise. */
export function findSourceProblem(names: SourceNames, layout: Layout): string | null {
  const unknownName = [names ?? []].flat().find((name) => resolveSource(name, layout).length === 0);
  if (unknownName === undefined) return null;

  const validNames = [...layout.services.keys(), TEST_PROCESS].join(', ');
  return `from: ${unknownName} is not one of ${validNames}. Use one of these names, or the name of a node`;
}

/**
 * A service resolves to its nodes, while a node and the test's own process resolve to themselves. An unknown name
 * resolves to an empty list.
 */
function resolveSource(name: string, layout: Layout): readonly string[] {
  const serviceNodes = layout.services.get(name);
  if (serviceNodes !== undefined) return serviceNodes;

  const isKnown = name === TEST_PROCESS || layout.nodes.includes(name);
  return isKnown ? [name] : [];
}
