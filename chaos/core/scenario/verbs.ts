/** The verbs of a target's scenario files: those of its kinds of fault, and the actions of its workloads. */
import type { FaultKind } from '../fault-kind.ts';
import { fieldsOf } from '../fault-kind.ts';
import type { TargetSchema } from './target-schema.ts';
import type { Verb } from './verb.ts';
import { faultVerb } from './verb.ts';

export function verbsOf({
  faults,
  workloads,
}: Pick<TargetSchema, 'faults' | 'workloads'>): ReadonlyMap<string, Verb> {
  const ofFaults = faults.flatMap((kind) => Object.entries(kind.verbs ?? { [kind.name]: plainVerb(kind) }));
  const ofActions = workloads
    .flatMap(({ actions = {} }) => Object.entries(actions))
    .map(([action, { fields }]): readonly [string, Verb] => [
      action,
      { fields, plan: (nodes, given) => ({ action, nodes, fields: given }) },
    ]);
  return new Map([...ofFaults, ...ofActions]);
}

function plainVerb(kind: FaultKind): Verb {
  const { nodes: takesNodes, ...fields } = fieldsOf(kind);
  return {
    ...faultVerb(fields, (nodes, given) => ({ kind: kind.name, ...(takesNodes && { nodes }), ...given })),
    isForAll: takesNodes === undefined,
    isInstant: kind.isInstant === true,
  };
}
