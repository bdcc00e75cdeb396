/**
 * Checks deadlines by the payers' own clocks. The time in a receipt is the ledger's claim, so it can fail a payment but
 * never excuse one.
 *
 * A payment that was accepted in time may become final much later, because Paxos cannot drop a vote. The payer cannot
 * tell that from a late response, so such payments are counted as having been in doubt.
 */
import { createFinding, requireCoverage } from 'aethel-chaos/plugin';
import type { Finding } from 'aethel-chaos/plugin';
import { partsOf, type Payment } from './ops.ts';
import { about, type Payments } from './payments.ts';

/** Between the clocks of two processes on one machine. */
const SKEW_MS = 50;

/** What a payer has seen of one id. Times are in epoch ms. */
interface Observation {
  /** the first response with an outcome */
  readonly payment: Payment;
  readonly deadlineMs: number;
  readonly firstSentMs: number;
  readonly receivedMs: number;
}

export function inTime({ ids }: Payments): Finding {
  const observations = [...ids.values()].flatMap(({ first, decided }) =>
    decided === undefined ? [] : toObservation(first, decided),
  );
  const overtaken = findOvertaken(observations);
  const violations = observations.flatMap((one) => {
    const problem = findProblem(one, overtaken.has(one));
    return problem === null ? [] : about(one.payment, problem);
  });

  const expired = observations.filter(({ payment }) => payment.outcome === 'expired').length;
  const late = observations.filter(
    ({ payment, deadlineMs, receivedMs }) => payment.outcome === 'settled' && receivedMs > deadlineMs,
  );
  const lateMaxMs = late.reduce((max, one) => Math.max(max, Math.round(one.receivedMs - one.deadlineMs)), 0);
  const doubt = `${late.length} were in doubt at their deadline and settled up to ${lateMaxMs} ms after it`;
  const detail = `${observations.length} outcomes, ${expired} of them expired${late.length > 0 ? `; ${doubt}` : ''}`;
  const finding = createFinding(violations, detail, { expired, confirmedLate: late.length });
  return requireCoverage(finding, [expired > 0, 'no payment came after its deadline']);
}

function toObservation(first: Payment, payment: Payment): Observation {
  return {
    payment,
    deadlineMs: partsOf(payment.id).deadlineMs,
    firstSentMs: first.sentMs,
    receivedMs: payment.sentMs + payment.endedAt - payment.invokedAt,
  };
}

function findProblem(observation: Observation, isOvertaken: boolean): string | null {
  const { payment, deadlineMs, firstSentMs, receivedMs } = observation;
  const { outcome, finalMs: acceptedMs = NaN } = payment;
  if (outcome === 'settled' && firstSentMs > deadlineMs) return 'was sent after its deadline, and settled';
  if (outcome === 'settled' && isOvertaken)
    return 'was accepted after a payment that was sent after its deadline';
  if (outcome === 'expired' && receivedMs + SKEW_MS < deadlineMs) return 'expired before its deadline';

  const contradictsOutcome =
    outcome === 'settled' ? acceptedMs > deadlineMs : outcome === 'expired' && acceptedMs <= deadlineMs;
  if (contradictsOutcome) return `is ${outcome}, which the time in its receipt contradicts`;
  const isPlausible = firstSentMs - SKEW_MS <= acceptedMs && acceptedMs <= receivedMs + SKEW_MS;
  return isPlausible ? null : 'has a receipt whose time is not between its request and its response';
}

/**
 * Finds the payments whose entry has, or follows, a payment that was first sent after their deadline. Such an entry was
 * drafted too late, whatever its date.
 */
function findOvertaken(observations: readonly Observation[]): ReadonlySet<Observation> {
  const overtaken = new Set<Observation>();
  for (const ofSite of Map.groupBy(observations, ({ payment }) => partsOf(payment.id).site).values()) {
    const entries = [...Map.groupBy(ofSite, ({ payment }) => payment.entry ?? 0)].sort(([a], [b]) => a - b);
    let draftedAfterMs = 0;
    for (const [, inEntry] of entries) {
      draftedAfterMs = Math.max(draftedAfterMs, ...inEntry.map(({ firstSentMs }) => firstSentMs));
      // A payment that was sent after this response is on another branch of the chain, which `money-kept` checks.
      for (const one of inEntry)
        if (one.deadlineMs + SKEW_MS < draftedAfterMs && draftedAfterMs <= one.receivedMs) overtaken.add(one);
    }
  }
  return overtaken;
}
