/**
 * How far fresh records are carried at once. Sizes and queues stand beside their code: rumors.ts, pushes.ts, acks.ts.
 */

export interface GossipKnobs {
  /**
   * Members that gossip misses and that get a fresh record pushed over HTTP. Default 16; raising it costs the writer a
   * message each.
   */
  readonly pushFanoutMax: number;
  /**
   * Records learnt in a session are announced by gossip up to this many. Default 100, one message; beyond, others
   * reconcile for themselves.
   */
  readonly announceMax: number;
  /**
   * How long a member gathers acknowledgements of others before it passes them on. Default 5 ms. Each hop adds this to
   * a write with `w=`; lowering it costs messages (ADR 67).
   */
  readonly relayGatherMs: number;
  /**
   * How long a write in a large lattice waits for them before it asks members directly. Default 1000 ms, a guess: ten
   * times what a majority takes among 1,000 simulated nodes.
   */
  readonly relayPatienceMs: number;
}

export const GOSSIP_DEFAULTS: GossipKnobs = {
  pushFanoutMax: 16,
  announceMax: 100,
  relayGatherMs: 5,
  relayPatienceMs: 1_000,
};
