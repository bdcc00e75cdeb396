/**
 * Checks that a run took place in the world that its results name. Each world proves its faults in its own way: rules
 * of the kernel around containers, forwarders between processes, the simulator's own state. So a run that is relabelled
 * contradicts itself.
 */
import type { Spoken } from '../kernel/messages/message.ts';
import type { Results } from '../reports/results.ts';
import type { Proven } from '../reports/stored.ts';

type World = Results['world'];

/** Claims that only one world makes. */
const CLAIMS_OF: Readonly<Record<string, World>> = {
  'evidence.rules': 'containers',
  'evidence.rules-again': 'containers',
  'evidence.rules-gone': 'containers',
  'evidence.lease': 'containers',
  'evidence.every-port': 'containers',
  'evidence.links': 'processes',
  'evidence.links-free': 'processes',
  'evidence.every-lung': 'processes',
  'evidence.in-effect': 'simulated',
  'evidence.lifted': 'simulated',
  'evidence.all-dropped': 'simulated',
  'evidence.some-dropped': 'simulated',
  'evidence.packets-pass': 'simulated',
};

/** @returns in English, what contradicts the world that the results name */
export function contradictionsOfWorld(
  { world, environment }: Pick<Results, 'world' | 'environment'>,
  proofs: readonly Proven[],
): readonly string[] {
  const hadEngine = environment.engine !== null;
  const claims = proofs.flatMap(({ evidence }) => evidence.checks.flatMap(({ claim }) => codesIn(claim)));
  const others = new Set(claims.map((code) => CLAIMS_OF[code] ?? world));
  others.delete(world);
  return [
    ...(hadEngine === (world === 'containers')
      ? []
      : [`it names ${world} and ${hadEngine ? 'a' : 'no'} container engine`]),
    ...Array.from(others, (other) => `it names ${world}, but its fault evidence comes from ${other}`),
  ];
}

/** The code of a message, and those of the messages in it. */
function codesIn(spoken: Spoken): readonly string[] {
  if (typeof spoken === 'string') return [];
  const inner = Object.values(spoken.params).filter((param) => typeof param === 'object' && 'code' in param);
  return [spoken.code, ...inner.flatMap(codesIn)];
}
