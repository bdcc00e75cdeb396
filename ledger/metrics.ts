/**
 * Defines the Prometheus metrics of one ledger process, which `GET /metrics` returns.
 *
 * The ledger runs at several sites, and each site has its own sequence of entries. A process proposes new entries with
 * Paxos. The nodes that vote on them are called witnesses. Each witness keeps its votes in a key that is called its
 * register.
 */
import { Counter, Gauge, Registry } from 'prom-client';
import type { Service } from './service.ts';

/** Registers the metrics, and returns a function that renders their current values in Prometheus's text format. */
export function createMetricsRenderer(service: Service): () => Promise<string> {
  const { site, events } = service;
  const registry = new Registry();

  // Creates the options of a metric. In each call, keep `about(` and the metric's name as literal text, because
  // node/test/observability/rules.test.ts searches this file for them.
  const about = (name: string, help: string, ...labelNames: string[]) => ({
    name: `aethel_ledger_${name}`,
    help,
    labelNames,
    registers: [registry],
  });

  const transferCounter = new Counter(
    about(
      'transfers_total',
      'Transfers in the entries that this process has applied, by outcome.',
      'outcome',
    ),
  );
  const repairCounter = new Counter(
    about('repairs_total', 'Missing or overwritten values that this process has written to the nodes again.'),
  );
  const ballotCounter = new Counter(about('ballots_total', 'Paxos ballots that this process has started.'));
  const servingGauge = new Gauge(
    about('serving', '1 while the status of this process is serving, otherwise 0.'),
  );
  const reachableWitnessesGauge = new Gauge(
    about('witnesses_reachable', 'Witness nodes that responded to the last request from this process.'),
  );
  const lostRegistersGauge = new Gauge(
    about(
      'registers_lost',
      'Witness nodes that have lost data, and cannot vote until their votes are restored.',
    ),
  );
  const waitingTransfersGauge = new Gauge(
    about('transfers_waiting', 'Submitted transfers that have no outcome yet.'),
  );
  const sequenceGauge = new Gauge(
    about('sequence', 'Sequence number of the last entry that this process has of each site.', 'site'),
  );
  const archiveFailingGauge = new Gauge(
    about(
      'archive_failing',
      '1 from a failed write to the archive until the archive has caught up, otherwise 0.',
    ),
  );
  const cutOffGauge = new Gauge(
    about('cut_off', '1 while new payments reach no node outside the site, otherwise 0.'),
  );

  events.on('repaired', () => repairCounter.inc());
  events.on('advanced', (entry) => {
    // The entry is null if the process has skipped entries by loading a checkpoint (a snapshot of the state).
    if (entry === null) return;

    const transfers = entry.operations.filter((operation) => operation.type === 'transfer');
    const transfersByOutcome = Map.groupBy(transfers, (transfer) => transfer.outcome);
    for (const [outcome, group] of transfersByOutcome) transferCounter.inc({ outcome }, group.length);
  });

  return () => {
    // A counter has no method `set`, so this counter is reset and then increased to the current total.
    ballotCounter.reset();
    ballotCounter.inc(site.proposer.ballotCount);

    servingGauge.set(service.status.status === 'serving' ? 1 : 0);
    reachableWitnessesGauge.set(site.proposer.reachableWitnessCount);
    lostRegistersGauge.set(site.proposer.lostRegisterNames.length);
    archiveFailingGauge.set(service.archiveAlarm === null ? 0 : 1);
    cutOffGauge.set(service.isCutOff ? 1 : 0);
    waitingTransfersGauge.set(site.pendingTransferCount);
    // A book is this process's copy of one site's ledger. Its head is the last entry.
    for (const [siteName, { state }] of site.books)
      sequenceGauge.set({ site: siteName }, state.head.sequence);

    return registry.metrics();
  };
}
