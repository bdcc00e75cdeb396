/** The workload `ledger`: two sites of the ledger run on the nodes, and clients pay at both. A scenario claims it. */
import {
  createEvidence,
  FAULT_EVENT,
  createOutcomeLane,
  ScenarioUnsupportedError,
} from 'aethel-chaos/plugin';
import type { RunClaims, TargetWorkload } from 'aethel-chaos/plugin';
import { type GateContext, getOrCreateContext } from '../context.ts';
import { OptInClaim } from '../settings.ts';
import { waitForMoreWrites } from '../steps.ts';
import { LEDGER_CHECKERS } from './checkers.ts';
import { layoutOf, LEDGER_NODES_MIN } from './layout.ts';
import { LEDGER, PAY } from './ops.ts';
import { replaceWipedWitnesses } from './operator.ts';
import { Pauses } from './pauses.ts';
import { Payers } from './payers.ts';
import { findProcessFault, PROCESS_FAULTS } from './process-faults.ts';

/** @param program default: this checkout's ledger */
export function ledgerWorkload(program?: string): TargetWorkload {
  return {
    name: 'ledger',
    claims: { ledger: OptInClaim },
    actions: PROCESS_FAULTS,
    createCheckers: (claims) => ('ledger' in claims ? LEDGER_CHECKERS : []),
    lanes: [createOutcomeLane(PAY.f)],
    open(lab, schedule) {
      const context = getOrCreateContext(lab, schedule);
      const isClaimed = [schedule, ...(schedule.chapters ?? [])].some(({ claims }) => 'ledger' in claims);
      const homes = isClaimed ? layoutOf(schedule.nodes).processes.map(({ home }) => home) : [];
      let running: { readonly payers: Payers; readonly measure: () => void } | undefined;
      const begin = async ({ claims }: { readonly claims: RunClaims }): Promise<void> => {
        if (!('ledger' in claims)) return;
        const why = whyNoLedger(context);
        if (why !== null) throw new ScenarioUnsupportedError(why);
        const payers = await Payers.start(context, { program, slowdown: context.pacer.pace.payersSlowdown });
        for (const one of payers.ledger.processes) context.sampledProcesses.add(one);
        running = { payers, measure: measurePauses(context, payers) };
        await waitForMoreWrites(context, context.members);
      };
      const end = async (isWhole: boolean): Promise<void> => {
        await (isWhole ? running?.payers.finish() : running?.payers.readLast());
        await running?.payers.close();
        running = undefined;
      };
      return {
        start: () => begin(schedule),
        beginChapter: begin,
        endChapter: () => end(true),
        findAction({ action, nodes, fields }) {
          const fault = findProcessFault(action);
          if (fault === null) return null;
          const isPossible = nodes.every((node) => homes.includes(node));
          return {
            unsupportedReason: isPossible
              ? (whyNoLedger(context) ?? fault.unsupportedReason)
              : `${action} needs the claim \`ledger\`, and one of node1 to node4`,
            async perform(hold) {
              const payers = running?.payers;
              if (payers === undefined) return hold();

              const targets = payers.ledger.processes.filter(({ options }) => nodes.includes(options.home));
              try {
                for (const target of targets) {
                  const checks = await fault.inject(payers, target, fields);
                  if (checks !== undefined)
                    lab.recordProof(`${action}: in effect`, createEvidence(checks, { count: 0, bytes: 0 }));
                }
                await hold();
              } finally {
                await Promise.all(targets.map((target) => fault.heal(payers, target)));
              }
            },
          };
        },
        async recover() {
          if (running === undefined) return;
          await replaceWipedWitnesses(context, running.payers.ledger);
          await running.payers.recover();
          running.measure();
        },
        readFinal: end,
        close: async () => running?.payers.close(),
      };
    },
  };
}

function whyNoLedger({ cluster: { backend, nodes } }: GateContext): string | null {
  return backend !== 'simulated' && nodes.length >= LEDGER_NODES_MIN
    ? null
    : 'the ledger needs five real nodes';
}

/** @returns a function that ends a round: it records each site's longest pause since the round's first failure */
function measurePauses({ history, recordMeasurement }: GateContext, { gateways }: Payers): () => void {
  const pauses = new Pauses();
  let [from, failures] = [Infinity, [] as string[]];
  history.addListener((op) => {
    pauses.add(op);
    if (LEDGER.process.is(op) && op.value.state !== 'started')
      failures.push(`${op.value.name} ${op.value.state}`);
    else if (!FAULT_EVENT.is(op) || op.value.phase !== 'begun') return;
    else failures.push([op.value.label, ...(op.value.spec.isolated ?? op.value.nodes)].join(' '));
    // A fault is recorded when it is in force, which may be after its first effect.
    from = Math.min(from, op.time - 1_000);
  });
  return () => {
    for (const { site } of failures.length > 0 ? gateways : []) {
      const ms = pauses.longestMs(site, from, history.now());
      recordMeasurement({
        what: `longest pause at ${site}: ${failures.join(', ')}`,
        from,
        ms,
        budgetMs: null,
        round: 0,
      });
    }
    [from, failures] = [Infinity, []];
  };
}
