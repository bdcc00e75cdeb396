/** Every adversary. Most attack with a volume that breaks a node without the matching defence. */
import type { Adversary } from './adversary.ts';
import { AGAINST_COMMITS } from './against-commits.ts';
import { AGAINST_KEYS } from './against-keys.ts';
import { AGAINST_MEMBERS } from './against-members.ts';
import { AGAINST_VALUES } from './against-values.ts';

export const ADVERSARIES: readonly Adversary[] = [
  ...AGAINST_VALUES,
  ...AGAINST_KEYS,
  ...AGAINST_MEMBERS,
  ...AGAINST_COMMITS,
];
