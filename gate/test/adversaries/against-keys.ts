/** Adversaries that want to lock a key, or to keep a node busy with it. */
import type { Adversary } from './adversary.ts';
import { demandCheap, ViolationError, LIARS, restart, STATE, type Arena } from './arena.ts';

/** docs/explanation/threat-model.md, "Bounds" */
const SIBLINGS_MAX = 20;
const SAME_DOT_MAX = 8;
/** A liar spreads 2,000 records in a second. */
const FLOOD_MS = 3_000;

export const AGAINST_KEYS: readonly Adversary[] = [
  {
    name: 'locks',
    tries:
      'A member writes a key whose context names 255 invented authors, so that the next write has too many.',
    weakness: [{ point: 'shorten-context', code: () => '' }],
    async attack(arena) {
      await arena.joinLiar('locks');
      await untilThere(arena, 'locked');
      await demandWritable(arena, 'locked');
    },
  },
  {
    name: 'crowds',
    tries: 'A member writes 2,000 siblings of one key.',
    weakness: [
      { point: 'refuse-siblings', code: () => '' },
      { point: 'settle-crowd', code: () => 'return null;' },
    ],
    async attack(arena) {
      const [first] = arena.honest;
      const cpuMs = await first.readCpuTimeMs();
      await arena.joinLiar('crowds');
      await untilThere(arena, 'crowded');
      const isCrowded = async (): Promise<boolean> =>
        (await arena.metric(first, 'aethel_state_siblings')) > SIBLINGS_MAX;
      await arena.forbid(`a key has more than ${SIBLINGS_MAX} siblings`, isCrowded, FLOOD_MS);
      await demandWritable(arena, 'crowded');
      await demandCheap(first, cpuMs);
    },
  },
  {
    name: 'equivocates',
    tries: 'A member signs 1,000 records under one sequence number.',
    weakness: [{ point: 'surplus-of-dot', code: () => 'const surplus = [];' }],
    async attack(arena) {
      const [first] = arena.honest;
      await arena.joinLiar('equivocates');
      await arena.untilLogged(first, 'equivocation: ');
      const keepsMany = async (): Promise<boolean> => {
        const { body } = await arena.ask(first, 'GET', `${STATE}?entries=1&keys=1&prefix=${LIARS}`);
        return (body['keys'] as readonly string[]).length > SAME_DOT_MAX;
      };
      await arena.forbid(`a node keeps more than ${SAME_DOT_MAX} of them`, keepsMany, FLOOD_MS);
      await restart(first);
      const accusations = (await first.readLogs()).match(/equivocation: \S+ signed its sequence/g) ?? [];
      if (accusations.length !== 1) throw new ViolationError(`the log has ${accusations.length} accusations`);
    },
  },
];

function untilThere(arena: Arena, name: string): Promise<void> {
  const isThere = async (): Promise<boolean> =>
    (await arena.get(arena.honest[0], LIARS + name)).status === 200;
  return arena.until(`the key ${name} arrives`, isThere);
}

async function demandWritable(arena: Arena, name: string): Promise<void> {
  const [first] = arena.honest;
  for (const { status } of [await arena.put(first, LIARS + name), await arena.delete(first, LIARS + name)])
    if (status !== 200) throw new ViolationError(`a write of the key is answered with ${status}`);
}
