/** Lies about signed commits (ADR 30). The liar really signs its commits, so each lie has exactly one flaw. */
import type { NodeId } from '../../node/protocol/ids.ts';
import { AuthorLog } from '../../node/protocol/state/log/author-log.ts';
import {
  draftRecord,
  sealOf,
  type Dot,
  type DraftRecord,
  type SignedRecord,
} from '../../node/protocol/state/record.ts';
import type { VersionVector } from '../../node/protocol/state/version-vector.ts';
import { forge } from '../forgery.ts';
import type { LiarModules, Lies } from '../liar.ts';
import { nextSequence } from './floods.ts';
import { NO_ROOT } from './false-claims.ts';

/** More than one, because a busy member drops gossip and nobody sends a forgery again. */
const FORGED_COMMITS = 5;

/**
 * Signs commits of three records. It sends the first record as it is, so that the others know the signature. Then it
 * sends the second one with a wrong hash in its path, or with a count of four.
 */
export function forgesSeal(how: 'path' | 'count', modules: LiarModules): Lies {
  const log = new AuthorLog(modules.self, modules.sign);
  const draft = drafter(modules);
  const messages = Array.from({ length: FORGED_COMMITS }, (_, n) => {
    const [genuine, forged] = [draft(`${how}/genuine/${n}`), draft(`${how}/forged/${n}`)];
    log.seal([genuine, forged, draft(`${how}/unsent/${n}`)]);
    forge(how, forged);
    return [[genuine], [forged]];
  }).flat();
  return { records: () => messages.shift() ?? [] };
}

/**
 * Signs three commits, and sends the newest first. Both older ones name the newest as their `previous`, so the chain
 * runs backwards and forks. Commit n writes `chain/n`, and overwrites `chain` with n.
 */
export function reordersChain(modules: LiarModules): Lies {
  const log = new AuthorLog(modules.self, modules.sign);
  const draft = drafter(modules);
  let replaced: readonly Dot[] = [];
  const commitOf = (n: number): readonly DraftRecord[] => {
    const [own, shared] = [draft(`chain/${n}`), draft('chain', n, replaced)];
    replaced = [shared.dot];
    return [own, shared];
  };
  const [oldest, middle, newest] = [commitOf(0), commitOf(1), commitOf(2)];
  log.seal(newest);
  // A log refuses to go backwards, so each older commit gets one of its own.
  for (const older of [middle, oldest]) {
    const fork = new AuthorLog(modules.self, modules.sign);
    fork.load(log.head);
    fork.seal(older);
  }
  const messages = [newest, middle, oldest];
  return { records: () => messages.shift() ?? [] };
}

/**
 * Signs a chain of three commits, and claims all of them in its version vector. It sends `withheld` to nobody,
 * `confided` only to the first member that asks, and `public` to all.
 */
export function withholdsCommits(modules: LiarModules): Lies {
  const log = new AuthorLog(modules.self, modules.sign);
  const draft = drafter(modules);
  const chain = [draft('withheld'), draft('confided'), draft('public')] as const;
  for (const record of chain) log.seal([record]);
  const [, confided, last] = chain;
  const messages = [[last]];
  let confidant: NodeId | null = null;
  const claimed = (truth: VersionVector): VersionVector => {
    const vector = truth.clone();
    for (const { dot } of chain) vector.add(dot);
    return vector;
  };
  // Nobody has the withheld commit, so nobody has the liar's root.
  const root = NO_ROOT;
  return {
    records: () => messages.shift() ?? [],
    hides: ({ id }) => id === confided.id,
    beacon: (truth) => ({ ...truth, root, vector: truth.vector && claimed(truth.vector) }),
    question: (truth) =>
      truth.type === 'delta' ? { ...truth, root, vector: claimed(truth.vector) } : { ...truth, root },
    answer: (truth, _question, to) => {
      if (truth.type !== 'missing') return { ...truth, root };
      confidant ??= to;
      const records = to === confidant ? [...truth.records, confided] : truth.records;
      return { ...truth, root, vector: claimed(truth.vector), records };
    },
  };
}

/** Passes on no commit of another author that begins at an odd sequence. Its vector and its root include them. */
export function omitsCommits({ self }: LiarModules): Lies {
  const firstOf = (record: SignedRecord): number => record.dot.sequence - sealOf(record).index;
  return { hides: (record) => record.dot.author !== self && firstOf(record) % 2 === 1 };
}

/** @returns a function that drafts the liar's records, with consecutive sequences and stamps */
function drafter(
  modules: LiarModules,
): (key: string, value?: number, context?: readonly Dot[]) => DraftRecord {
  const { self, keys, wallMs } = modules;
  const first = nextSequence(modules);
  const startMs = wallMs();
  let drafted = 0;
  return (key, value = 0, context = []) => {
    drafted += 1;
    return draftRecord({
      key: `${keys}${key}`,
      value: `${value}`,
      dot: { author: self, sequence: first + drafted },
      context,
      stamp: { wallMs: startMs, counter: drafted },
    });
  };
}
