/**
 * The product's own program, with shorter pauses between its requests. With the defaults, a node sends a member that
 * has lied to it one request in four seconds, and the fuzzer needs thousands. No check and no limit is changed.
 */
import { POLICY_DEFAULTS } from '../../../protocol/defaults.ts';
import { AddressLookup } from '../../../runtime/address-lookup.ts';
import { MEMBER_LOOKUP_DEFAULTS } from '../../../runtime/member-lookup.ts';

const LOOKUP_EVERY_MS = 50;

Object.assign(POLICY_DEFAULTS, {
  tickMs: 10,
  deliveryMs: 1,
  polledDeliveryMs: 1,
  peerStartWaitMs: 0,
  peerFetchWaitMs: 0,
  peerSessionTimeoutMs: 0,
  minSessionBackoffMs: 1,
  maxSessionBackoffMs: 1,
  minFullComparisonPauseMs: 1,
  maxFullComparisonPauseMs: 1,
} satisfies Partial<typeof POLICY_DEFAULTS>);

Object.assign(MEMBER_LOOKUP_DEFAULTS, {
  initialDelayMs: LOOKUP_EVERY_MS,
  activeIntervalMs: LOOKUP_EVERY_MS,
  idleIntervalMs: LOOKUP_EVERY_MS,
} satisfies Partial<typeof MEMBER_LOOKUP_DEFAULTS>);

// A node requests a member's addresses once for each new link. The lookup sends nothing if it has a working address.
const lookUp = Reflect.get(AddressLookup.prototype, 'startLookup');
AddressLookup.prototype.startLookup = function (this: AddressLookup, peer) {
  lookUp.call(this, peer);
  setInterval(() => lookUp.call(this, peer), LOOKUP_EVERY_MS).unref();
};

await import('../../../main.ts');
