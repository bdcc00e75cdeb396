/**
 * Defines the Prometheus metrics of one ledger process, which `GET /metrics` returns. The process votes on new entries
 * with Paxos. The voting nodes are called witnesses, and each keeps its votes in a key that is called its register.
 */
import { Counter, Gauge, Registry } from 'prom-client';
import type { Service } from './service.ts';

/** Registers the metrics, and returns a function that renders their current values in Prometheus's text format. */
export function metricsOf(service: Service): () => Promise<string> {
  const { site, events } = service;
  const registry = new Registry();

  // Creates the options of a metric. node/test/observability/rules.test.ts finds the metrics by searching this file for
  // calls of this function, so the metric's name must follow the function's name on the same line.
  const about = (name: string, help: string, ...labelNames: string[]) => ({
    name: `aethel_ledger_${name}`,
    help,
    labelNames,
    registers: [registry],
  });

  const transferCounter = new Counter(
    about('transfers_total', 'Outcomes in entries that this process has applied.', 'outcome'),
  );
  const repairCounter = new Counter(
    about('repairs_total', 'Missing or overwritten values that it has written again.'),
  );
  const ballotCounter = new Counter(about('ballots_total', 'Ballots that it has taken.'));
  const servingGauge = new Gauge(about('serving', '1 while its status is serving.'));
  const reachableWitnessesGauge = new Gauge(
    about('witnesses_reachable', 'Witnesses that answered their last call.'),
  );
  const lostRegistersGauge = new Gauge(
    about('registers_lost', 'Witnesses that have no vote until their register is restored.'),
  );
  const waitingTransfersGauge = new Gauge(about('transfers_waiting', 'Transfers without an outcome.'));
  const sequenceGauge = new Gauge(about('sequence', 'The last entry that it has of each chain.', 'site'));
  const archiveFailingGauge = new Gauge(
    about('archive_failing', '1 from a failed write until the archive has caught up.'),
  );

  events.on('repaired', () => repairCounter.inc());
  events.on('advanced', (entry) => {
    // There is no entry if the process has jumped ahead to a checkpoint.
    if (entry === null) return;

    const transfers = entry.operations.filter((operation) => operation.type === 'transfer');
    const transfersByOutcome = Map.groupBy(transfers, (transfer) => transfer.outcome);
    for (const [outcome, group] of transfersByOutcome) transferCounter.inc({ outcome }, group.length);
  });

  return () => {
    // A counter has no method `set`, so this counter is reset and then increased to the current total.
    ballotCounter.reset();
    ballotCounter.inc(site.proposer.ballots);

    servingGauge.set(service.status.status === 'serving' ? 1 : 0);
    reachableWitnessesGauge.set(site.proposer.reachable);
    lostRegistersGauge.set(site.proposer.lost.length);
    archiveFailingGauge.set(service.archiveAlarm === null ? 0 : 1);
    waitingTransfersGauge.set(site.waiting);
    for (const [siteName, { state }] of site.books)
      sequenceGauge.set({ site: siteName }, state.head.sequence);

    return registry.metrics();
  };
}
