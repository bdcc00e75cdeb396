/**
 * Nodes with a planted bug. A lab that passes everything proves nothing: each mutant must fail a scenario of the gate
 * or of the pairs, in a checker of the promise that it breaks. Otherwise the lab has a blind spot.
 */
import type { Backend } from 'aethel-chaos/plugin';
import type { PromiseId } from '../model/promises.ts';
import {
  dropsAcknowledged,
  lastWriterWins,
  mergesNoAnswer,
  prefersOwn,
  saysP2pWhileUp,
  swallowsSiblings,
} from '../../sim/test/bugs.ts';
import type { Changes } from './checkout.ts';
import type { SourceEdit } from '../faults/byzantine/edits.ts';

export interface Mutant extends Changes {
  readonly name: string;
  /** null: it breaks something else that clients rely on */
  readonly promise: PromiseId | null;
  /** the scenario that must fail */
  readonly scenario: string;
  /** the checker that must fail; `limits`, a timeout, only if no cluster forms at all */
  readonly caughtBy: string;
  /** default: processes */
  readonly backend?: Backend;
  /** for a bug that needs certain victims, which only most seeds choose; default: any seed */
  readonly seed?: number;
}

/** The cipher of libp2p's private network changes nothing. */
const publicNetwork = { point: 'private-network-cipher', code: () => 'result.set(data);' };

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'drops one acknowledged write in sixteen',
    promise: 'P1',
    edits: [dropsAcknowledged],
    scenario: 'node-kill',
    caughtBy: 'no-lost-writes',
  },
  {
    name: 'acknowledges before the disk has it',
    promise: 'P1',
    edits: [
      {
        point: 'keep-batch',
        code: () => `
          setTimeout(() => void this.#enqueue({ ...batch, put }).catch(() => undefined), 2_000);
          return Promise.resolve();`,
      },
    ],
    scenario: 'node-kill',
    caughtBy: 'no-lost-writes',
  },
  {
    name: 'loses its newest records when it starts again',
    promise: 'P1',
    edits: [
      {
        point: 'read-records',
        code: () => `
          const copy = ({ key, value }) => ({ key, value: Buffer.from(value) });
          const all = Array.from(this.#db.getRange({ start: 0 }), copy);
          for (const { key: serial, value } of all.slice(0, -3)) {`,
      },
    ],
    scenario: 'node-kill',
    caughtBy: 'no-lost-writes',
  },
  {
    name: 'never flushes its disk',
    promise: 'P1',
    edits: [{ point: 'flush-store', code: (it) => `${it} noSync: true,` }],
    scenario: 'power-loss',
    caughtBy: 'no-lost-writes',
    backend: 'containers',
  },
  {
    name: 'answers writers while the flush is under way',
    promise: 'P1',
    edits: [
      {
        point: 'store-group',
        code: (it) =>
          `${it} for (const effect of group.heldEffects) ` +
          `if (effect.type === 'reply') this.#dependencies.perform(effect);`,
      },
    ],
    scenario: 'failpoints',
    caughtBy: 'no-lost-writes',
  },
  {
    name: 'confirms a write that only its own disk has',
    promise: 'P1',
    edits: [{ point: 'default-quorum', code: () => 'const DEFAULT_QUORUM = { need: 1 };' }],
    scenario: 'lost-disk',
    caughtBy: 'write-acks',
  },
  {
    name: 'confirms a write although it reaches no majority',
    promise: 'P1',
    edits: [{ point: 'report-shortfall', code: () => '' }],
    scenario: 'halves',
    caughtBy: 'write-acks',
  },
  {
    name: 'stops counting a member after half a minute',
    promise: 'P1',
    edits: [
      {
        point: 'count-members',
        code: () =>
          'return [...this.#entries.values()].filter((one) => this.#getSilentMs(one) < 30_000).length;',
      },
    ],
    scenario: 'majority-stopped',
    caughtBy: 'write-acks',
  },
  {
    name: 'merges nothing that a session brings',
    promise: 'P2',
    edits: [
      mergesNoAnswer,
      {
        point: 'merge-request',
        code: () =>
          'const mergeOutcome = this.#mergeAndSpread(' +
          "isPush(message) ? getMessageRecords(message) : [], 'push', peer, lung);",
      },
    ],
    scenario: 'halves',
    caughtBy: 'convergence',
  },
  {
    name: 'prefers its own of two concurrent writes',
    promise: 'P2',
    edits: [prefersOwn],
    scenario: 'halves',
    caughtBy: 'convergence',
  },
  {
    name: 'has a compose file without discovery',
    promise: 'P2',
    compose: (text) => text.replace(/^ *AETHEL_DISCOVERY_DNS:.*\n/m, ''),
    scenario: 'p2p-cut',
    caughtBy: 'limits',
    backend: 'containers',
  },
  {
    name: 'never falls back to HTTP',
    promise: 'P3',
    edits: [{ point: 'choose-lung', code: () => "return 'NONE';" }],
    scenario: 'p2p-cut',
    caughtBy: 'mode-honesty',
  },
  {
    name: 'says P2P because its socket is open',
    promise: 'P3',
    edits: [saysP2pWhileUp],
    scenario: 'p2p-cut',
    caughtBy: 'mode-honesty',
  },
  {
    name: 'never returns to P2P',
    promise: 'P3',
    edits: [
      {
        point: 'carried-since',
        code: () => "const p2pModeSinceMs = state.p2pModeSinceMs ?? (mode === 'P2P' ? nowMs : null);",
      },
      {
        point: 'wait-before-return',
        code: () => "if (isFailback && state.p2pModeSinceMs !== null) return 'HTTP';",
      },
    ],
    scenario: 'p2p-cut',
    caughtBy: 'mode-honesty',
  },
  {
    name: 'needs four times its failover budget',
    promise: 'P3',
    edits: [{ point: 'suspicion-time', code: () => 'this.#options = { ...options, suspicionMs: 6_000 };' }],
    scenario: 'p2p-cut',
    caughtBy: 'mode-honesty',
  },
  {
    // All five burn 4 s when HTTP takes over, so on a small machine they also make each other wait.
    name: 'is slow because it burns the processor',
    promise: 'P4',
    edits: [
      {
        point: 'admit-each',
        code: (it) => `${it}
          if (lung === 'http' && record.key.startsWith('fact/') && this.burntSince === undefined) {
            this.burntSince = process.cpuUsage();
            while (process.cpuUsage(this.burntSince).user < 4e6) for (let i = 0; i < 1e6; i += 1);
          }`,
      },
    ],
    scenario: 'p2p-cut',
    caughtBy: 'carried',
  },
  {
    name: 'only changes its label when a lung is forced',
    promise: 'P3',
    edits: [
      { point: 'force-lung', code: () => 'this.label = mode;' },
      {
        point: 'report-mode',
        code: () => 'const forced = this.label ?? null; const mode = forced ?? this.#state.mode;',
      },
    ],
    scenario: 'forced-modes',
    caughtBy: 'mode-traffic',
  },
  {
    name: 'says HTTP and carries nothing over it',
    promise: 'P4',
    edits: [{ point: 'http-answers', code: () => 'return false;' }],
    scenario: 'p2p-cut',
    caughtBy: 'carried',
  },
  {
    name: 'exits when P2P fails to start',
    promise: 'P4',
    edits: [{ point: 'p2p-failed', code: () => 'throw error;' }],
    scenario: 'p2p-start',
    caughtBy: 'starts-without-p2p',
  },
  {
    name: 'swallows siblings',
    promise: 'P5',
    edits: [swallowsSiblings],
    scenario: 'halves',
    caughtBy: 'conflicts-surfaced',
  },
  {
    name: 'lets the last writer win',
    promise: 'P5',
    edits: [lastWriterWins],
    scenario: 'halves',
    caughtBy: 'conflicts-surfaced',
  },
  {
    name: 'replaces the writes that it forgot in a restore',
    promise: 'P5',
    edits: [{ point: 'join-ranges', code: () => 'const canJoin = hasSameAuthor;' }],
    scenario: 'lost-disk',
    caughtBy: 'restored-copy',
  },
  {
    name: 'accepts who is no member over HTTP',
    promise: 'P6',
    edits: [
      { point: 'member-keys', code: () => 'const listPsks = () => [getKeys().own.psk, new Uint8Array(32)];' },
    ],
    scenario: 'intruder',
    caughtBy: 'members-only',
  },
  {
    name: 'accepts who is no member over libp2p',
    promise: 'P6',
    edits: [publicNetwork],
    scenario: 'intruder',
    caughtBy: 'members-only',
  },
  {
    name: 'takes writes without the API token',
    promise: 'P6',
    edits: [{ point: 'check-writer', code: () => 'return RIGHTS_WITHOUT_TOKENS;' }],
    scenario: 'intruder',
    caughtBy: 'write-access',
  },
  {
    name: 'with closed reads, an anonymous watch streams all data',
    promise: 'P10',
    edits: [{ point: 'check-reader', code: (it) => `if (!request.path.endsWith('/watch')) ${it}` }],
    scenario: 'revocation',
    caughtBy: 'read-access',
  },
  {
    name: 'a revoked member goes on replicating',
    promise: 'P6',
    edits: [{ point: 'is-outsider', code: () => 'return false;' }],
    scenario: 'revocation',
    caughtBy: 'revoked-stays-out',
  },
  {
    name: 'forgets the revocations with its store',
    promise: 'P6',
    edits: [
      { point: 'saved-certificates', code: () => 'const refusedCount = 0;' },
      { point: 'newcomer-member-list', code: () => ';' },
    ],
    scenario: 'pairs-damage',
    caughtBy: 'revoked-stays-out',
    backend: 'containers',
    seed: 3,
  },
  {
    name: 'accepts every cluster key that it ever had',
    promise: 'P6',
    edits: [
      {
        point: 'member-keys',
        code: () => `
          const known = new Set<Uint8Array>();
          const listPsks = (): readonly Uint8Array[] => {
            for (const { psk } of listAcceptedKeys(getKeys())) known.add(psk);
            return [...known];
          };`,
      },
    ],
    scenario: 'new-key',
    caughtBy: 'removed-keys-stay-out',
  },
  {
    name: 'w=all goes on waiting for a revoked member',
    promise: 'P2',
    edits: [{ point: 'dismiss-members', code: () => '' }],
    scenario: 'revocation',
    caughtBy: 'writes-recover',
  },
  {
    name: 'stops polling a member over HTTP after one poll has failed',
    promise: 'P4',
    // The bug keeps a flag of its own, because any request from the member resets the count of failures. That would
    // repair the link after some heals, and leave nothing to find.
    edits: [
      {
        point: 'may-poll',
        code: (it) => `${it} if ((peer.hasFailed ||= detector.getFailureCount(id, 'http') > 0)) return;`,
      },
    ],
    scenario: 'halves',
    caughtBy: 'links-recover',
  },
  {
    name: 'keeps its long timeouts for ever after a freeze',
    promise: 'P4',
    edits: [{ point: 'fade-health', code: () => 'const decayedScore = this.#multiplier - 1;' }],
    scenario: 'restarts',
    caughtBy: 'health-recovers',
  },
  {
    name: 'leaves a connection open after each request over HTTP',
    promise: 'P4',
    edits: [
      {
        point: 'http-pool',
        code: () => 'httpAgent: Reflect.construct(endpoint.agent.constructor, [{ keepAlive: true }]),',
      },
    ],
    scenario: 'p2p-cut',
    caughtBy: 'pools-recover',
  },
  {
    name: 'checks no signature',
    promise: 'P6',
    edits: [{ point: 'check-signature', code: () => 'return true;' }],
    scenario: 'intruder',
    caughtBy: 'no-forgery',
  },
  {
    name: 'lies about its root',
    promise: 'P8',
    edits: [{ point: 'report-root', code: () => 'merkle_root: `${state.root.slice(0, -2)}00`,' }],
    scenario: 'node-kill',
    caughtBy: 'honest-root',
  },
  {
    name: 'deletes its state when it is stopped',
    promise: 'P9',
    edits: [
      {
        point: 'stop-node',
        code: (it) =>
          `${it} process.getBuiltinModule('node:fs').rmSync(config.stateDir, { recursive: true });`,
      },
    ],
    scenario: 'restarts',
    caughtBy: 'no-lost-writes',
    backend: 'processes',
  },
  {
    name: 'is ready before it has the data',
    promise: 'P9',
    edits: [{ point: 'has-caught-up', code: () => "return 'done';" }],
    scenario: 'lost-disk',
    caughtBy: 'newcomer-waits',
  },
  {
    name: 'does not encrypt HTTP between members',
    promise: 'P10',
    edits: [
      {
        point: 'encrypt-part',
        code: () => 'parts.push(Buffer.concat([plaintextPart, Buffer.alloc(TAG_BYTES)]));',
      },
      { point: 'decrypt-part', code: () => 'const plaintext = part.subarray(0, -TAG_BYTES);' },
    ],
    scenario: 'p2p-cut',
    caughtBy: 'private-traffic',
  },
  {
    name: 'does not encrypt libp2p',
    promise: 'P10',
    edits: [
      publicNetwork,
      {
        point: 'noise-cipher',
        code: () => `const encrypter = noise({ crypto: {
          ...(await import('@chainsafe/libp2p-noise')).pureJsCrypto,
          chaCha20Poly1305Encrypt: (plain) => Buffer.concat([plain.subarray(), Buffer.alloc(16)]),
          chaCha20Poly1305Decrypt: (packet) => packet.subarray(0, packet.byteLength - 16),
        } });`,
      },
    ],
    scenario: 'p2p-cut',
    caughtBy: 'private-traffic',
  },
  {
    name: 'refuses writes while it is alone',
    promise: null,
    edits: [
      {
        point: 'accept-alone',
        code: () => `
          const { mode, lastSwitch } = this.getModeReport();
          const isAlone = mode === 'NONE' && lastSwitch !== null;
          if (write.acks === null || write.acks.acceptsFewer)
            return isAlone ? { ok: false, reason: 'members', reachable: 1, need: 2 } : null;`,
      },
    ],
    scenario: 'halves',
    caughtBy: 'availability',
  },
  {
    name: 'holds writes back until it reaches a majority',
    promise: null,
    edits: [holdsWritesBack("computeRequiredAcks('majority', this.#roster.count)")],
    scenario: 'halves',
    caughtBy: 'availability',
  },
  {
    name: 'holds writes back while it is alone',
    promise: null,
    edits: [holdsWritesBack('Math.min(2, this.#roster.count)')],
    scenario: 'halves',
    caughtBy: 'availability',
  },
  // One for each kind of operation.
  {
    name: 'ignores w=',
    promise: 'P1',
    edits: [{ point: 'members-needed', code: () => 'const requiredAcks = 1;' }],
    scenario: 'lost-disk',
    caughtBy: 'write-acks',
  },
  {
    name: 'counts one member too few for each that it has forgotten',
    promise: 'P1',
    edits: [
      {
        point: 'dismiss-members',
        code: (it) => `
          this.forgotten = (this.forgotten ?? 0) + [...this.#memberList].filter((id) => !newList.has(id)).length;
          ${it}`,
      },
      {
        point: 'members-needed',
        code: (it) => it.replace('.count', '.count - (this.#roster.forgotten ?? 0)'),
      },
    ],
    scenario: 'lost-disk',
    caughtBy: 'write-acks',
  },
  {
    name: 'does not replicate deletes',
    promise: 'P1',
    edits: [{ point: 'admit-each', code: (it) => `${it} if (record.value === null) continue;` }],
    scenario: 'p2p-cut',
    caughtBy: 'deletes',
  },
  {
    name: 'ignores conditions',
    promise: null,
    edits: [{ point: 'check-condition', code: () => 'if (true) return null;' }],
    scenario: 'p2p-cut',
    caughtBy: 'conditions',
  },
  {
    name: 'never ends a time-to-live',
    promise: null,
    edits: [{ point: 'time-of-expiry', code: () => 'const nowMs = 0;' }],
    scenario: 'p2p-cut',
    caughtBy: 'expiry',
  },
  {
    name: 'ends a time-to-live early',
    promise: null,
    edits: [
      { point: 'time-of-expiry', code: () => 'const nowMs = Math.min(step.wallMs, clusterTimeMs) + 900;' },
      { point: 'monotonic-expiry', code: () => 'const dueAt = step.now;' },
    ],
    scenario: 'p2p-cut',
    caughtBy: 'expiry',
  },
  {
    name: 'drops the time-to-live of a write with a condition or w=',
    promise: null,
    edits: [
      {
        point: 'members-needed',
        code: (it) => `${it}
          if (precondition !== null || acks !== null)
            write = { ...write, entries: write.entries.map(({ ttlMs, ...entry }) => entry) };`,
      },
    ],
    scenario: 'halves',
    caughtBy: 'expiry',
  },
  {
    name: 'checks a condition only on the node that receives the write',
    promise: null,
    edits: [{ point: 'decide-condition', code: () => 'return precondition;' }],
    scenario: 'p2p-cut',
    caughtBy: 'decided-once',
  },
  {
    name: 'writes half of a batch',
    promise: null,
    edits: [
      {
        point: 'read-batch',
        code: () => 'const entries = parseBatch(json, limits).filter((_, i) => i % 2 === 0);',
      },
    ],
    scenario: 'p2p-cut',
    caughtBy: 'batches',
  },
  {
    name: 'skips a key between two pages',
    promise: null,
    edits: [
      {
        point: 'page-of-entries',
        code: () => `
          const { entries: more, unreadable, next } =
            await api.listEntries(selection, limit + 1, maxBytes, toleratesDamage);
          const entries = more.slice(0, limit);`,
      },
    ],
    scenario: 'p2p-cut',
    caughtBy: 'listing',
  },
  {
    name: 'tells no watch of deletes',
    promise: null,
    edits: [
      {
        point: 'is-unchanged',
        code: () => 'if (snapshot.version === previousVersion || snapshot.version === null) return;',
      },
    ],
    scenario: 'p2p-cut',
    caughtBy: 'watch',
  },
  {
    name: 'skips the changes that a resumed watch has missed',
    promise: null,
    edits: [{ point: 'resume-watch', code: () => 'this.#moveTo(endOfLog, resumePoint.lastSnapshotKey);' }],
    scenario: 'p2p-cut',
    caughtBy: 'watch',
  },
  {
    name: 'leaves tombstones out of proofs',
    promise: 'P8',
    edits: [
      {
        point: 'records-of-proof',
        code: () =>
          'const records = view === null || view.winner.value === null ? [] : [view.winner, ...view.siblings];',
      },
    ],
    scenario: 'p2p-cut',
    caughtBy: 'proofs',
  },
  {
    name: 'accepts two times of expiry',
    promise: 'P7',
    edits: [{ point: 'one-expiry', code: () => '' }],
    scenario: 'p2p-cut',
    caughtBy: 'bad-input',
  },
  {
    name: 'the ledger checks no funds',
    promise: null,
    edits: [{ point: 'ledger-funds-check', code: () => 'return true;' }],
    scenario: 'ledger',
    caughtBy: 'no-overdraft',
  },
  {
    name: 'the ledger has a quorum of one',
    promise: null,
    edits: [{ point: 'ledger-quorum', code: () => 'return 1;' }],
    scenario: 'ledger',
    caughtBy: 'money-kept',
  },
  {
    name: 'the ledger lets a witness vote that has lost records',
    promise: null,
    edits: [{ point: 'ledger-lost-votes', code: () => 'const isCurrent = (_: unknown): boolean => true;' }],
    scenario: 'pairs-damage',
    caughtBy: 'money-kept',
    backend: 'containers',
    seed: 3,
  },
  {
    name: 'the ledger needs all its witnesses',
    promise: null,
    edits: [{ point: 'ledger-quorum', code: () => 'return witnessCount;' }],
    scenario: 'ledger',
    caughtBy: 'payments-go-on',
  },
  {
    name: 'the ledger fences no rival',
    promise: null,
    edits: [{ point: 'ledger-fencing', code: () => 'return false;' }],
    scenario: 'ledger',
    caughtBy: 'money-kept',
  },
  {
    name: 'the ledger accepts a payment after its deadline',
    promise: null,
    edits: [{ point: 'ledger-deadline', code: () => 'return false;' }],
    scenario: 'ledger',
    caughtBy: 'in-time',
  },
  {
    name: 'the ledger forgets all ids at a checkpoint',
    promise: null,
    edits: [{ point: 'ledger-checkpoint', code: () => '' }],
    scenario: 'ledger',
    caughtBy: 'one-outcome',
  },
  {
    name: 'the ledger applies a credit twice',
    promise: null,
    edits: [{ point: 'ledger-credit', code: (it) => `${it} ${it}` }],
    scenario: 'ledger',
    caughtBy: 'money-kept',
  },
  {
    name: 'the ledger lists no payment as lost',
    promise: null,
    edits: [{ point: 'ledger-lost-payments', code: () => "return 'kept';" }],
    scenario: 'site-return',
    caughtBy: 'money-kept',
  },
  {
    name: 'the ledger settles a payment that no node outside its site has',
    promise: null,
    edits: [{ point: 'ledger-offsite', code: () => "return 'offsite';" }],
    // In `site-loss`, a busy machine may decide no payment between the cut and the destruction.
    scenario: 'site-return',
    caughtBy: 'money-kept',
  },
  {
    name: 'a site of the ledger pays on after it was taken over',
    promise: null,
    edits: [{ point: 'ledger-fenced-site', code: () => 'return false;' }],
    scenario: 'site-return',
    caughtBy: 'takeover',
  },
];

/** Neither answers nor refuses writes until it reaches enough members. @param need code that gives their number */
function holdsWritesBack(need: string): SourceEdit {
  return {
    point: 'acknowledge-write',
    code: (it) => `
      (this.held ??= []).push(...writes);
      if (this.#roster.checkReachableMembers(${need}) !== null) return;
      writes = this.held.splice(0);
      ${it}`,
  };
}
