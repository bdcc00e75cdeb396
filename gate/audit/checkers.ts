/** The checkers of the audit after every recovery. Each part has its own, which names the broken promise. */
import {
  FAULT_EVENT,
  createFinding,
  LAB_EVENTS,
  requireCoverage,
  createUnknownFinding,
} from 'aethel-chaos/plugin';
import type { Checker, CheckerState, Finding, Op, InferOp } from 'aethel-chaos/plugin';
import { probed } from '../lungs/checkers/probed.ts';
import { OBSERVED } from '../observations.ts';
import type { PromiseId } from '../promises.ts';
import { TOO_STARVED, UnstarvedClock } from '../unstarved-clock.ts';
import { canCountConnections } from './connections.ts';

export const linksRecover = createLivenessChecker({
  name: 'links-recover',
  claim: 'after a recovery, every pair of nodes communicates on each lung',
  promise: 'P4',
});

export const writesRecover = createLivenessChecker({
  name: 'writes-recover',
  claim: 'after a recovery, a write with w=all succeeds on every node',
  promise: 'P2',
});

export const healthRecovers = createLivenessChecker({
  name: 'health-recovers',
  claim: 'after a recovery, every node is ready, and its local health is normal',
  promise: 'P4',
});

export const poolsRecover: Checker = {
  ...createLivenessChecker({
    name: 'pools-recover',
    claim: 'after a recovery, no node keeps more connections than its pools allow',
    promise: 'P4',
    supports: canCountConnections,
  }),
  needsRealNodes: true,
};

export const revokedStaysOut = restrictToRunsWith(
  'revocation',
  probed('revoked-stays-out', 'a revoked member neither gets nor spreads new records', 'P6'),
);

export const removedKeysStayOut = restrictToRunsWith(
  'new-key',
  probed('removed-keys-stay-out', 'a removed cluster key stays refused on both lungs', 'P6'),
);

interface LivenessOptions {
  readonly name: string;
  readonly claim: string;
  readonly promise: PromiseId;
  /** Whether the lab can audit this on a backend. Default: on all of them. */
  readonly supports?: (backend: string) => boolean;
}

function createLivenessChecker(options: LivenessOptions): Checker {
  const { name, claim, promise } = options;
  return { name, claim, category: 'timing', promises: [promise], begin: () => new LivenessChecking(options) };
}

/** Demands an audit without problems for each recovery. On a starved machine, a problem leaves the verdict open. */
class LivenessChecking implements CheckerState {
  readonly #options: LivenessOptions;
  readonly #clock = new UnstarvedClock();
  readonly #audits: InferOp<typeof OBSERVED.audit>[] = [];
  #recoveryCount = 0;
  #isSupported = true;

  constructor(options: LivenessOptions) {
    this.#options = options;
  }

  add(op: Op): void {
    this.#clock.add(op);
    if (LAB_EVENTS.run.is(op)) this.#isSupported = this.#options.supports?.(op.value.backend) ?? true;
    if (LAB_EVENTS.mark.is(op) && op.value === 'recovered') this.#recoveryCount += 1;
    if (OBSERVED.audit.is(op) && op.value.check === this.#options.name) this.#audits.push(op);
  }

  isApplicable(): boolean {
    return this.#recoveryCount > 0 && (this.#isSupported || this.#audits.length > 0);
  }

  evaluate(): Finding {
    const failed = this.#audits.filter(({ value }) => value.problems.length > 0);
    const violations = failed
      .filter(({ time, value }) => !this.#clock.isTooStarved(value.from, time))
      .flatMap(({ time, value }) =>
        value.problems.map(({ node, what }) => ({ what: `${node} ${what}`, at: time, node })),
      );
    if (failed.length > 0 && violations.length === 0) return createUnknownFinding(TOO_STARVED);

    const auditCount = this.#audits.length;
    const longestMs = Math.round(Math.max(0, ...this.#audits.map(({ time, value }) => time - value.from)));
    return requireCoverage(
      createFinding(violations, `${auditCount} audits, the longest took ${longestMs} ms`),
      [auditCount >= this.#recoveryCount, `${this.#recoveryCount} recoveries had only ${auditCount} audits`],
    );
  }
}

/** Without such a fault there is nothing to refuse, and so the checker gives no result. */
function restrictToRunsWith(faultKind: string, checker: Checker): Checker {
  return {
    ...checker,
    begin: (nodes, share) => {
      const checking = checker.begin(nodes, share);
      let hasFault = false;
      return {
        add: (op) => {
          hasFault ||= FAULT_EVENT.is(op) && op.value.spec.kind === faultKind;
          checking.add(op);
        },
        isApplicable: () => hasFault,
        evaluate: () => checking.evaluate(),
      };
    },
  };
}
