/**
 * Checks that a run took place in the backend that its results name. Each backend proves its faults in its own way:
 * rules of the kernel around containers, proxies between processes, the simulator's own state. So a run that is
 * relabelled contradicts itself.
 */
import type { Localized } from '../kernel/messages/message.ts';
import type { Results } from '../reports/results.ts';
import type { Proven } from '../reports/stored.ts';

type Backend = Results['backend'];

/** Claims that only one backend makes. */
const CLAIMS_OF: Readonly<Record<string, Backend>> = {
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

/** @returns in English, what contradicts the backend that the results name */
export function contradictionsOfBackend(
  { backend, environment }: Pick<Results, 'backend' | 'environment'>,
  proofs: readonly Proven[],
): readonly string[] {
  const hadEngine = environment.engine !== null;
  const claims = proofs.flatMap(({ evidence }) => evidence.checks.flatMap(({ claim }) => codesIn(claim)));
  const others = new Set(claims.map((code) => CLAIMS_OF[code] ?? backend));
  others.delete(backend);
  return [
    ...(hadEngine === (backend === 'containers')
      ? []
      : [`it names ${backend} and ${hadEngine ? 'a' : 'no'} container engine`]),
    ...Array.from(others, (other) => `it names ${backend}, but its fault evidence comes from ${other}`),
  ];
}

/** The code of a message, and those of the messages in it. */
function codesIn(localized: Localized): readonly string[] {
  if (typeof localized === 'string') return [];
  const inner = Object.values(localized.params).filter(
    (param) => typeof param === 'object' && 'code' in param,
  );
  return [localized.code, ...inner.flatMap(codesIn)];
}
