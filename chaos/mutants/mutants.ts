/**
 * Sabotaged nodes. A lab that passes everything proves nothing: each mutant must fail its scenario in one of the listed
 * checkers. Otherwise the lab has a blind spot.
 */
import {
  dropsAcknowledged,
  lastWriterWins,
  mergesNoAnswer,
  prefersOwn,
  saysP2pWhileUp,
  swallowsSiblings,
} from './bugs.ts';
import type { Edit } from './edits.ts';

export interface Mutant {
  readonly name: string;
  readonly edits: readonly Edit[];
  /** the scenario that must fail */
  readonly scenario: string;
  /** names of checkers; at least one of them must fail */
  readonly caughtBy: readonly string[];
}

/** Tells node.ts which mutant to run. */
export const MUTANT_VARIABLE = 'AETHEL_MUTANT';

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'never falls back to HTTP',
    edits: [{ point: 'choose-lung', code: () => "return p2pReached > 0 ? 'P2P' : 'NONE';" }],
    scenario: 'p2p-cut',
    caughtBy: ['limits', 'mode-honesty'],
  },
  {
    name: 'says HTTP and carries nothing over it',
    edits: [{ point: 'http-answers', code: () => 'return false;' }],
    scenario: 'p2p-cut',
    caughtBy: ['limits', 'carried'],
  },
  {
    name: 'says P2P because its socket is open',
    edits: [saysP2pWhileUp],
    scenario: 'p2p-cut',
    caughtBy: ['limits', 'mode-honesty'],
  },
  {
    name: 'never returns to P2P',
    edits: [
      {
        point: 'carried-since',
        code: () => "const carriedSince = state.carriedSince ?? (mode === 'P2P' ? now : null);",
      },
      {
        point: 'wait-before-return',
        code: () => "if (isReturning && state.carriedSince !== null) return 'HTTP';",
      },
    ],
    scenario: 'p2p-cut',
    caughtBy: ['limits', 'mode-honesty'],
  },
  {
    name: 'drops one acknowledged write in sixteen',
    edits: [dropsAcknowledged],
    scenario: 'node-kill',
    caughtBy: ['lost-writes', 'limits'],
  },
  {
    name: 'acknowledges before the disk has it',
    edits: [
      {
        point: 'keep-batch',
        code: () => `
          setTimeout(() => void this.#enqueue(batch).catch(() => undefined), 2_000);
          return Promise.resolve();`,
      },
    ],
    scenario: 'kill-alone',
    caughtBy: ['lost-writes', 'monotonic-reads'],
  },
  {
    name: 'loses its newest records when it starts again',
    edits: [
      {
        point: 'read-records',
        code: () => `
          const copy = ({ key, value }) => ({ key, value: Buffer.from(value) });
          const all = Array.from(this.#db.getRange({ start: 0 }), copy);
          for (const { key: slot, value } of all.slice(0, -3)) {`,
      },
    ],
    scenario: 'kill-alone',
    // Where the node notices the loss itself, it refuses writes until a member returns the records.
    caughtBy: ['lost-writes', 'monotonic-reads', 'availability'],
  },
  {
    name: 'lies about its root',
    edits: [{ point: 'report-root', code: () => 'merkle_root: `${state.root.slice(0, -2)}00`,' }],
    scenario: 'node-kill',
    caughtBy: ['honest-root'],
  },
  {
    name: 'swallows siblings',
    edits: [swallowsSiblings],
    scenario: 'halves',
    caughtBy: ['conflicts-surfaced', 'limits'],
  },
  {
    name: 'lets the last writer win',
    edits: [lastWriterWins],
    scenario: 'halves',
    caughtBy: ['conflicts-surfaced', 'limits'],
  },
  {
    name: 'prefers its own of two concurrent writes',
    edits: [prefersOwn],
    scenario: 'halves',
    caughtBy: ['convergence', 'lost-writes', 'conflicts-surfaced'],
  },
  {
    name: 'merges nothing that a session brings',
    edits: [
      mergesNoAnswer,
      {
        point: 'merge-request',
        code: () =>
          "const offered = this.#merge(isPush(message) ? recordsOf(message) : [], 'push', id, lung);",
      },
    ],
    scenario: 'halves',
    caughtBy: ['limits', 'convergence', 'lost-writes'],
  },
  {
    name: 'refuses writes while it is alone',
    edits: [
      {
        point: 'accept-alone',
        code: () => `
          const { mode, lastSwitch } = this.mode();
          const isAlone = mode === 'NONE' && lastSwitch !== null;
          if (need <= 1) return isAlone ? { ok: false, reason: 'members', reachable: 1, need: 2 } : null;`,
      },
    ],
    scenario: 'both-cut',
    caughtBy: ['availability', 'limits'],
  },
  {
    name: 'accepts who is no member',
    edits: [{ point: 'member-keys', code: () => 'const psks = () => [keys().own.psk, new Uint8Array(32)];' }],
    scenario: 'intruder',
    caughtBy: ['members-only'],
  },
  {
    name: 'ignores w=',
    edits: [{ point: 'members-needed', code: () => 'const need = 1;' }],
    scenario: 'node-kill',
    caughtBy: ['write-acks'],
  },
  {
    name: 'does not replicate deletes',
    edits: [{ point: 'admit-each', code: (it) => `${it} if (record.value === null) continue;` }],
    scenario: 'node-kill',
    caughtBy: ['deletes'],
  },
  {
    name: 'ignores conditions',
    edits: [{ point: 'check-condition', code: () => 'if (true) return null;' }],
    scenario: 'node-kill',
    caughtBy: ['conditions'],
  },
  {
    name: 'never ends a time-to-live',
    edits: [{ point: 'time-of-expiry', code: () => 'const nowMs = 0;' }],
    scenario: 'node-kill',
    caughtBy: ['expiry'],
  },
  {
    name: 'ends a time-to-live early',
    edits: [{ point: 'time-of-expiry', code: () => 'const nowMs = Math.min(step.wallMs, agreed) + 900;' }],
    scenario: 'node-kill',
    caughtBy: ['expiry'],
  },
  {
    name: 'writes half of a batch',
    edits: [
      { point: 'read-batch', code: () => 'const entries = readBatch(json).filter((_, i) => i % 2 === 0);' },
    ],
    scenario: 'node-kill',
    caughtBy: ['batches'],
  },
  {
    name: 'skips a key between two pages',
    edits: [
      {
        point: 'page-of-entries',
        code: () => `
          const { entries: more, next } = await api.entries(listed, limit + 1, pages.bytesMax);
          const entries = more.slice(0, limit);`,
      },
    ],
    scenario: 'node-kill',
    caughtBy: ['listing'],
  },
  {
    name: 'tells no watch of deletes',
    edits: [
      {
        point: 'is-unchanged',
        code: () => 'if (seen.version === versionOf(before) || seen.version === null) return;',
      },
    ],
    scenario: 'node-kill',
    caughtBy: ['watch'],
  },
  {
    name: 'leaves tombstones out of proofs',
    edits: [
      {
        point: 'records-of-proof',
        code: () =>
          'const records = view === null || view.winner.value === null ? [] : [view.winner, ...view.siblings];',
      },
    ],
    scenario: 'node-kill',
    caughtBy: ['proofs'],
  },
  {
    name: 'accepts two times of expiry',
    edits: [{ point: 'one-expiry', code: () => '' }],
    scenario: 'node-kill',
    caughtBy: ['bad-input'],
  },
];

export function mutantNamed(name: string): Mutant | null {
  return MUTANTS.find((mutant) => mutant.name === name) ?? null;
}
