/** Says in prose what a simulated node hears and what it finds out. Heartbeats, polls and timers go unmentioned. */
import type { Input, WriteOutcome } from '../../node/protocol/inputs-effects.ts';
import type { LatticeEvent, LungName } from '../../node/protocol/events.ts';
import type { NodeId } from '../../node/protocol/ids.ts';
import { recordsOf, type SyncReply, type SyncRequest } from '../../node/protocol/sync/messages.ts';

export type NameOf = (id: NodeId) => string;

const LUNGS: Readonly<Record<LungName, string>> = { p2p: 'P2P', http: 'HTTP' };

/** Describes a message from another node; null if it is not worth a line. */
export function describeInput(input: Input, nameOf: NameOf): string | null {
  switch (input.type) {
    case 'gossip':
      return `hears ${count(input.records.length, 'record')} by gossip from ${nameOf(input.peer)}`;
    case 'acknowledged':
      return `hears from ${nameOf(input.peer)} that its gossip is on disk`;
    case 'relayed':
      return `gets ${count(input.signatures.length, 'acknowledgement')} of others from ${nameOf(input.peer)}`;
    case 'request-received':
      return `is asked by ${nameOf(input.peer)} over ${LUNGS[input.lung]}: ${describeMessage(input.message)}`;
    case 'response-received':
      return `is answered by ${nameOf(input.peer)} over ${LUNGS[input.lung]}: ${describeMessage(input.message)}`;
    case 'response-arriving':
      if (input.records.length === 0) return null;
      return `has checked the first ${count(input.records.length, 'record')} of an answer by ${nameOf(input.peer)}`;
    case 'request-failed':
      return `gets no answer from ${nameOf(input.peer)} over ${LUNGS[input.lung]}: ${input.reason}`;
    case 'start':
    case 'timer':
    case 'lung':
    case 'link':
    case 'peer-seen':
    case 'silent':
    case 'write':
    case 'request-arriving':
    case 'certified':
    case 'twin':
    case 'force':
      return null;
  }
}

export function describeEvent(event: LatticeEvent, nameOf: NameOf): string | null {
  switch (event.type) {
    case 'mode':
      return `goes from ${event.from} to ${event.to}: ${event.reason}`;
    case 'forced':
      return event.mode === null ? 'the evidence decides the mode again' : `${event.mode} alone may carry`;
    case 'peer':
      return `finds ${nameOf(event.peer)} ${event.to} over ${LUNGS[event.lung]}: ${event.reason}`;
    case 'divergence':
      return `begins a session with ${nameOf(event.peer)} over ${LUNGS[event.lung]}: roots differ`;
    case 'strategy':
      return `uses the strategy ${event.strategy}: ${event.reason}`;
    case 'reconciliation': {
      const { peer, pulled, pushed, roundTrips, outcome, reason } = event;
      const moved = `${pulled} pulled, ${pushed} pushed, ${count(roundTrips, 'round trip')}`;
      return `ends the session with ${nameOf(peer)}: ${outcome} (${reason}), ${moved}`;
    }
    case 'hedged':
      return `pushed ${count(event.records, 'record')} over HTTP although gossip carries`;
    case 'conflict':
      return `sees a conflict: ${event.key} has ${count(event.siblings, 'sibling')}`;
    case 'restored':
      return `notices that its store is a restored backup: ${nameOf(event.peer)} has seen later writes of it`;
    case 'member':
      return `${event.counts ? 'counts' : 'no longer counts'} ${nameOf(event.peer)}: ${event.members} members`;
    case 'collected':
      return `collects ${count(event.tombstones, 'tombstone')}`;
    case 'recovered':
      return 'counts for quorums again';
    case 'caught_up':
      return event.recoveredFrom ? `has recovered from ${nameOf(event.recoveredFrom)}` : 'has caught up';
    case 'damaged':
      return `finds ${count(event.values, 'damaged value')} in its store`;
    case 'disputed':
      return `keeps ${count(event.records, 'value')} that ${nameOf(event.peer)} says were replaced, without a proof`;
    case 'clock':
      return event.isSane
        ? 'finds its clock right'
        : `finds its clock ${Math.round(event.offsetMs / 1_000)} s off its peers'`;
    case 'stamps':
      return `finds its stamps ahead of its clock; ${count(event.own, 'own record')} to be written anew`;
    case 'refused':
      return `refuses a ${event.what}: ${event.reason}`;
    case 'crowded':
      return `finds ${event.key} crowded: ${count(event.siblings, 'sibling')} give way`;
    case 'equivocation':
      return `finds two records under one dot of ${nameOf(event.author)}`;
    case 'limited':
    case 'lung':
    case 'root':
    case 'twin':
      return null;
  }
}

export function describeOutcome(keys: string, outcome: WriteOutcome): string {
  if (outcome.ok) return `acknowledges ${keys}: on disk at ${count(outcome.acks, 'member')}`;
  switch (outcome.reason) {
    case 'acks':
      return `does not acknowledge ${keys}: only ${outcome.acks} of ${outcome.need} members had it in time`;
    case 'members':
      return `refuses ${keys}: ${outcome.reachable} of ${outcome.need} members needed are reachable`;
    case 'zones':
      return `refuses ${keys}: ${outcome.reachable.length} of ${outcome.need} zones needed are reachable`;
    case 'clock':
    case 'twin':
    case 'invalid':
      return `refuses ${keys}: ${outcome.detail}`;
    case 'late':
    case 'outsider':
    case 'healing':
    case 'recovering':
    case 'precondition':
    case 'not-found':
    case 'full':
      return `refuses ${keys}: ${outcome.reason}`;
  }
}

function describeMessage(message: SyncRequest | SyncReply): string {
  const records = count(recordsOf(message).length, 'record');
  switch (message.type) {
    case 'delta':
      return `delta, "this is what I have seen", with ${records}`;
    case 'missing':
      return `missing, ${records} that it had not seen`;
    case 'compare':
      return `compare, ${count(message.subtrees.length, 'subtree')}`;
    case 'differences':
      return `differences in ${count(message.differences.length, 'subtree')}`;
    case 'transfer': {
      const wanted = message.want.length;
      return wanted === 0 ? `transfer, ${records}` : `transfer, ${records}; ${wanted} wanted`;
    }
    case 'transferred':
      return `transferred, ${records}${message.refused > 0 ? `; ${message.refused} refused` : ''}`;
    case 'refused':
      return `refused, ${message.reason}`;
  }
}

export function count(number: number, what: string): string {
  return `${number} ${what}${number === 1 ? '' : 's'}`;
}
