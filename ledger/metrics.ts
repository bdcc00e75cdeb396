/** The metrics of one process, for Prometheus. */
import { Counter, Gauge, Registry } from 'prom-client';
import type { Service } from './service.ts';

/** @returns a function that renders them */
export function metricsOf(service: Service): () => Promise<string> {
  const { site, events } = service;
  const registry = new Registry();
  const about = (name: string, help: string, ...labelNames: string[]) => ({
    name: `aethel_ledger_${name}`,
    help,
    labelNames,
    registers: [registry],
  });
  const transfers = new Counter(
    about('transfers_total', 'Outcomes in entries that this process has applied.', 'outcome'),
  );
  const repairs = new Counter(
    about('repairs_total', 'Missing or overwritten values that it has written again.'),
  );
  const ballots = new Counter(about('ballots_total', 'Ballots that it has taken.'));
  const serving = new Gauge(about('serving', '1 while its status is serving.'));
  const witnesses = new Gauge(about('witnesses_reachable', 'Witnesses that answered their last call.'));
  const lost = new Gauge(
    about('registers_lost', 'Witnesses that have no vote until their register is restored.'),
  );
  const waiting = new Gauge(about('transfers_waiting', 'Transfers without an outcome.'));
  const sequence = new Gauge(about('sequence', 'The last entry that it has of each chain.', 'site'));
  const archiveFailing = new Gauge(
    about('archive_failing', '1 from a failed write until the archive has caught up.'),
  );
  events.on('repaired', () => repairs.inc());
  events.on('advanced', (entry) => {
    const outcomes = entry?.operations.flatMap((one) => (one.type === 'transfer' ? one.outcome : [])) ?? [];
    for (const [outcome, all] of Map.groupBy(outcomes, String)) transfers.inc({ outcome }, all.length);
  });
  return () => {
    ballots.reset();
    ballots.inc(site.proposer.ballots);
    serving.set(Number(service.status.status === 'serving'));
    witnesses.set(site.proposer.reachable);
    lost.set(site.proposer.lost.length);
    archiveFailing.set(Number(service.archiveAlarm !== null));
    waiting.set(site.waiting);
    for (const [name, { state }] of site.books) sequence.set({ site: name }, state.head.sequence);
    return registry.metrics();
  };
}
