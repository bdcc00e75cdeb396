/**
 * Performs the drill "lose a data centre" for the visitors of the demo's page and for its tour, and reports the drill's
 * progress as events. The ledger loses its first site, and the operator takes that site over on the remaining nodes.
 *
 * This file injects the faults. The steps that concern the ledger are those of the gate, in
 * gate/workloads/ledger/site-loss-drill.ts. demo/room/command-conflicts.ts makes sure that the steps come in the right
 * order.
 */
import assert from 'node:assert/strict';
import type { Payers } from '../../gate/workloads/ledger/payers.ts';
import { computePairLinks } from '../room/links.ts';
import { splitNodesBySite } from '../room/model.ts';
import type { DrillView, LossesView, RoomEvent, RoomView, TakeoverResult } from '../room/model.ts';
import type { FaultController } from './fault-controller.ts';
import type { LedgerMonitor } from './ledger-monitor.ts';
import { waitUntil } from './wait-helpers.ts';

export interface DrillDependencies {
  readonly payers: Payers;
  readonly ledgerMonitor: Pick<LedgerMonitor, 'getSettledCount'>;
  readonly faults: FaultController;
  readonly getView: () => RoomView;
  readonly applyEvent: (event: RoomEvent) => void;
}

/**
 * Unless the site is destroyed while it is connected, it settles this many payments after the cut, which takes about a
 * second. No other node learns of these payments, so the drill shows the bad case, in which settled payments are lost.
 */
const PAYMENTS_WHILE_CUT_OFF = 12;
/** The drill goes on after this time even if the site has settled fewer payments, as it does in a large cluster. */
const CUT_OFF_POLL_OPTIONS = { everyMs: 50, budgetMs: 10_000 };
/** A long isolation loses thousands of payments. The page lists this many, and the evidence pack has all of them. */
const MAX_SHOWN_LOST_PAYMENTS = 100;

export class DrillController {
  readonly #dependencies: DrillDependencies;

  constructor(dependencies: DrillDependencies) {
    this.#dependencies = dependencies;
  }

  /** Heals all faults, cuts the first site off, and destroys it unless it is only to be isolated. */
  async loseSite(how: DrillView['how']): Promise<void> {
    const { payers, ledgerMonitor, faults, getView } = this.#dependencies;
    await faults.healAll();
    await payers.waitForRecovery();

    const site = payers.gateways[0]?.site ?? assert.fail('a ledger has sites');
    const [siteNodes, otherNodes] = splitNodesBySite(getView());
    const drill = payers.beginDrill(site);
    if (how === 'connected') drill.destroySiteWithItsLinks();
    await faults.inject({ kind: 'partition', groups: [siteNodes, otherNodes], lung: 'both' });

    // The takeover is refused for as long as the other nodes believe that they reach the site's nodes.
    const targetCount =
      ledgerMonitor.getSettledCount(site) + (how === 'connected' ? 0 : PAYMENTS_WHILE_CUT_OFF);
    await waitUntil(
      () => ledgerMonitor.getSettledCount(site) >= targetCount && !this.#hasLinkToOutside(siteNodes),
      CUT_OFF_POLL_OPTIONS,
    );

    this.#publish({ site, how, stage: 'lost', result: null });
    if (how === 'isolated') return;

    await drill.destroySite();
    for (const node of siteNodes) await faults.inject({ kind: 'kill', node });
  }

  /**
   * Takes over the lost site, and lists the lost payments.
   *
   * @throws LimitExceededError if the new site does not settle payments in time.
   */
  async takeOver(): Promise<TakeoverResult> {
    const { payers, applyEvent } = this.#dependencies;
    const drill = payers.drill ?? assert.fail('a takeover follows a loss');

    await drill.takeOver();
    this.#update({ stage: 'taken-over' });

    const result = await this.#measureResult();
    this.#update({ result });
    applyEvent({ type: 'fact', at: Date.now(), fact: { type: 'takeover', result } });
    return result;
  }

  /** Reconnects the old site, and waits until its processes have noticed the takeover and have stopped. */
  async returnSite(): Promise<void> {
    const { payers, faults } = this.#dependencies;
    await faults.healAll();
    await payers.drill?.waitForOldSiteToStop();

    // The old site may have confirmed further payments that were on their way during the takeover.
    this.#update({ stage: 'returned', result: await this.#measureResult() });
  }

  /** Performs the steps of the drill that are left. Healing the faults would otherwise reconnect a site unrecorded. */
  async complete(): Promise<void> {
    if (this.#dependencies.getView().drill?.stage === 'lost') await this.takeOver();

    const { drill } = this.#dependencies.getView();
    if (drill?.how === 'isolated' && drill.stage === 'taken-over') await this.returnSite();
  }

  /**
   * Summarises the latest list of the command `lost`. The audit's list can be shorter than the list right after the
   * takeover, because the new site settles a lost payment that its payer repeats before the deadline.
   */
  summarizeLosses(): LossesView {
    const { drill, drillResult } = this.#dependencies.payers;
    const lostPayments = drillResult?.lostPayments ?? [];
    const shownReceipts = drill?.lostReceipts.slice(0, MAX_SHOWN_LOST_PAYMENTS) ?? [];
    return {
      lostCount: lostPayments.length,
      lostAmount: lostPayments.reduce((sum, { amount }) => sum + amount, 0),
      firstLostPayments: shownReceipts.map(({ transfer }) => transfer),
    };
  }

  async #measureResult(): Promise<TakeoverResult> {
    const { payers } = this.#dependencies;
    const times = await payers.waitFor(
      'the new site to settle a payment',
      async () => {
        const { recoveryMs = null, outageMs = null } = payers.drillResult ?? {};
        return recoveryMs === null || outageMs === null ? null : { recoveryMs, outageMs };
      },
      () => 'it has settled none',
    );

    const drill = payers.drill ?? assert.fail('a takeover follows a loss');
    await drill.listLostPayments();
    return { ...times, ...this.summarizeLosses() };
  }

  #hasLinkToOutside(siteNodes: readonly string[]): boolean {
    const links = computePairLinks(this.#dependencies.getView().cluster);
    return links.some(
      ({ firstNode, secondNode, activeLung }) =>
        activeLung !== null && siteNodes.includes(firstNode) !== siteNodes.includes(secondNode),
    );
  }

  #update(changes: Partial<DrillView>): void {
    const drill = this.#dependencies.getView().drill ?? assert.fail('the drill has begun');
    this.#publish({ ...drill, ...changes });
  }

  #publish(drill: DrillView): void {
    this.#dependencies.applyEvent({ type: 'drill', at: Date.now(), drill });
  }
}
