/**
 * Finds the fewest bytes that cost a node one second of its main thread. Any member can send any valid message, so a
 * search varies the properties of each kind and keeps the most expensive: random tries first, then mutations of the
 * best.
 *
 * The bytes of an answer count as well, because a node stops answering a member that does not read its answers (ADR
 * 50).
 *
 * The time covers the main thread's work: reading the message, the core's step, and writing the answer. Signatures are
 * verified by other threads (`node/signing`), at 60 to 80 µs each.
 *
 * A real node gives a member less time than this: see `node/runtime/turns.ts`.
 */
import { decodeBeat, encodeBeat } from '../node/lungs/p2p/beats.ts';
import { Core } from '../node/protocol/core.ts';
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import { decodeBatch, encodeBatch } from '../node/protocol/gossip/batch.ts';
import type { VerifiedRecord } from '../node/protocol/state/record.ts';
import { decodeRequest, encodeReply, encodeRequest } from '../node/protocol/sync/codec.ts';
import type { SyncRequest } from '../node/protocol/sync/messages.ts';
import { signaturesOf } from '../node/signing/signatures.ts';
import { recordsOf } from '../node/protocol/sync/messages.ts';
import { below, rngOf, type Rng } from '../sim/rng.ts';
import { testIdentity } from '../test/support/records.ts';
import { KINDS, type Genes, type Kind, type Sent, type Target } from './hostile-inputs.ts';
import type { Row, RunOptions, Suite } from './suite.ts';

const BAR_MB = 10;
/** Keys on the victim node; a larger state makes each request more expensive. */
const KEYS = 20_000;
/** Untimed warm-up tries for the JIT compiler; the first tries take five times as long. */
const WARMING = 60;
const START_MS = 1_767_225_600_000;

export const hostile: Suite = {
  name: 'hostile',
  describe:
    'the fewest bytes to and from a member that cost a node a second of its thread, by kind of message',
  packages: [],
  size: { what: 'tries for each kind', usual: 40 },
  options: { seed: { value: '1', describe: 'seed of the search' } },
  bars: KINDS.map(({ name }) => ({ what: name, against: null, limit: { atLeast: BAR_MB } })),
  run,
};

async function run({ n, say, note, options }: RunOptions): Promise<readonly Row[]> {
  const rng = rngOf(Number(options['seed']));
  return KINDS.map((kind) => {
    say(kind.name);
    const { bytes, ms, genes } = dearest(kind, n, rng);
    note(`${kind.name}: ${bytes} bytes took ${ms.toFixed(3)} ms: ${kind.describe(genes)}`);
    return { what: kind.name, unit: 'MB/thread-s', better: 'higher', ours: bytes / ms / 1_000, peers: {} };
  });
}

interface Cost {
  readonly bytes: number;
  readonly ms: number;
}

function dearest(kind: Kind, tries: number, rng: Rng): Cost & { readonly genes: Genes } {
  let node = new Victim(kind.isWrite ? 1 : KEYS);
  const costOf = (genes: Genes): Cost => {
    if (kind.isWrite) node = new Victim(1);
    return node.take(kind.make(genes, node.target()));
  };
  // Warm up the JIT compiler.
  for (let i = 0; i < WARMING; i += 1) costOf(randomGenes(kind, rng));
  let best: (Cost & { readonly genes: Genes }) | null = null;
  for (let i = 0; i < tries; i += 1) {
    const genes: Genes = best === null || i < tries / 2 ? randomGenes(kind, rng) : changed(best.genes, rng);
    const cost = costOf(genes);
    if (best !== null && cost.bytes / cost.ms >= best.bytes / best.ms) continue;
    // Measure again, because the machine may have been busy.
    const least = [costOf(genes), costOf(genes), cost].reduce((a, b) => (b.ms < a.ms ? b : a));
    if (best === null || least.bytes / least.ms < best.bytes / best.ms) best = { ...least, genes };
  }
  if (best === null) throw new RangeError('no tries');
  return best;
}

/** Stays below the number of requests that a member may send in a burst. */
const TIMES_MAX = 100;
const SHORT_MS = 2;

function isOffer(sent: Sent): boolean {
  return sent.by === 'gossip' || (sent.by === 'question' && recordsOf(sent.message).length > 0);
}

function randomGenes({ genes }: Kind, rng: Rng): Genes {
  // Extremes are often the most expensive.
  return Array.from({ length: genes }, () => [0, 0.999_999, rng(), rng()][below(rng, 4)] ?? 0);
}

function changed(genes: Genes, rng: Rng): Genes {
  const at = below(rng, genes.length);
  return genes.map((gene, i) => (i === at ? Math.min(0.999_999, Math.max(0, gene + rng() - 0.5)) : gene));
}

/** A node, and a member that it has a link to. */
class Victim {
  readonly #core: Core;
  readonly #liar = testIdentity(2).id;
  #nowMs = 0;

  constructor(keys: number) {
    const self = testIdentity(1);
    const sign = (bytes: Uint8Array): Uint8Array => self.sign(bytes);
    const sketchSalt = new Uint8Array(16);
    this.#core = new Core({ self: self.id, sign, rng: () => 0.5, sketchSalt }, CORE_DEFAULTS);
    this.#step({ type: 'start', loss: null });
    this.#step({ type: 'link', peer: this.#liar, lung: 'p2p', state: 'up', reason: 'bench' });
    for (let from = 0; from < keys; from += 500) {
      const entries = Array.from({ length: Math.min(500, keys - from) }, (_, n) => ({
        key: `own ${from + n}`,
        value: JSON.stringify('v'.repeat(100)),
      }));
      this.#step({ type: 'write', writes: [{ request: 1, entries, precondition: null, acks: null }] });
    }
  }

  target(): Target {
    const { trie } = this.#core.state;
    return { root: trie.root(), ids: trie.ids('', 10_000), wallMs: START_MS + this.#nowMs };
  }

  take(sent: Sent): Cost {
    const { bytes, handle } = this.#received(sent);
    // Advance the clock, so that the member is never rate-limited (see `Questions`). Run the work that is due first.
    this.#nowMs += 2_000;
    this.#step({ type: 'timer', timer: 'tick' });
    // Wall time, because many kernels count a thread's processor time in steps of 4 ms.
    const before = performance.now();
    let times = 0;
    let ms = 0;
    // Very fast messages are timed several times. Records can be merged only once.
    let answered = 0;
    do {
      answered = handle();
      times += 1;
      ms = performance.now() - before;
    } while (ms < SHORT_MS && times < TIMES_MAX && !isOffer(sent));
    return { bytes: bytes.length + answered, ms: ms / times };
  }

  /** @returns the encoded message, and a handler that returns the size of the answer in bytes */
  #received(sent: Sent): { readonly bytes: Uint8Array; readonly handle: () => number } {
    const from = { peer: this.#liar, lung: 'p2p' } as const;
    switch (sent.by) {
      case 'question': {
        const bytes = encodeRequest(sent.message);
        const handle = (): number => {
          const message = decodeRequest(bytes) as SyncRequest<VerifiedRecord>;
          signaturesOf(recordsOf(message));
          const effects = this.#step({ type: 'asked', ...from, exchange: 1, message });
          const answers = effects.filter((effect) => effect.type === 'answer');
          return answers.reduce((sum, answer) => sum + encodeReply(answer.message).length, 0);
        };
        return { bytes, handle };
      }
      case 'gossip': {
        const bytes = encodeBatch(sent.records);
        const handle = (): number => {
          const records = decodeBatch(bytes).records as readonly VerifiedRecord[];
          signaturesOf(records);
          this.#step({ type: 'gossip', peer: this.#liar, records, awaited: null });
          return 0;
        };
        return { bytes, handle };
      }
      case 'heartbeat': {
        const { beacon } = sent;
        const part = beacon.vector && { dots: beacon.vector, isAddition: false, hasMore: false };
        const bytes = encodeBeat({ sequence: 1, sentMs: this.#nowMs, echo: null, beacon, part });
        const handle = (): number => {
          const vector = decodeBeat(bytes).part?.dots ?? null;
          this.#step({ type: 'heard', ...from, rttMs: 1, beacon: { ...beacon, vector } });
          return 0;
        };
        return { bytes, handle };
      }
    }
  }

  #step(input: Parameters<Core['step']>[0]): ReturnType<Core['step']> {
    return this.#core.step(input, { wallMs: START_MS + this.#nowMs, monotonicMs: this.#nowMs });
  }
}
