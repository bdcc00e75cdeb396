/**
 * Collects the verbs that the scenario files of a target (the system under test) may use. A verb is the key that names
 * what a step does, such as `freeze`. The verbs come from the target's kinds of fault and from its workloads' actions.
 */
import type { z } from 'zod';
import type { FaultKind } from '../fault-kind.ts';
import { getSpecFields } from '../fault-kind.ts';
import type { TargetSchema } from './target-schema.ts';
import type { Verb } from './verb.ts';
import { createFaultVerb } from './verb.ts';

/** Returns all verbs by name. If two verbs have the same name, the later one wins. */
export function collectVerbs(target: Pick<TargetSchema, 'faults' | 'workloads'>): ReadonlyMap<string, Verb> {
  const verbs = new Map<string, Verb>();

  for (const kind of target.faults) {
    const faultVerbs = kind.verbs ?? { [kind.name]: createDefaultVerb(kind) };
    for (const [name, verb] of Object.entries(faultVerbs)) verbs.set(name, verb);
  }

  for (const workload of target.workloads) {
    for (const [name, action] of Object.entries(workload.actions ?? {}))
      verbs.set(name, createActionVerb(name, action.fields));
  }
  return verbs;
}

/** Creates the verb for a kind of fault that declares no verbs. The verb's options are the fields of the fault. */
function createDefaultVerb(kind: FaultKind): Verb {
  // The field `nodes` is not an option, because a step names its nodes directly after the verb, as in `freeze: leader`.
  const { nodes: nodesSchema, ...optionSchemas } = getSpecFields(kind);
  const takesNodes = nodesSchema !== undefined;

  const verb = createFaultVerb(optionSchemas, (nodes, options) => {
    if (takesNodes) return { kind: kind.name, nodes, ...options };
    return { kind: kind.name, ...options };
  });
  return { ...verb, isClusterWide: !takesNodes, isInstant: kind.isInstant === true };
}

function createActionVerb(actionName: string, optionSchemas: z.ZodRawShape): Verb {
  return {
    fields: optionSchemas,
    plan: (nodes, options) => ({ action: actionName, nodes, fields: options }),
  };
}
