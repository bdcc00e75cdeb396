/**
 * The workload `store`: clients use the whole API of every node, and a model judges the answers. The roots are
 * compared after each chapter, and the whole states at the end.
 */
import type { TargetWorkload } from 'aethel-chaos/plugin';
import { closeContext, getOrCreateContext } from '../context.ts';
import { FACT_PREFIX } from '../keys.ts';
import { BUDGETS_MS } from '../budgets.ts';
import { LATTICE_EVENTS } from '../observations.ts';
import { OptInClaim, ScenarioSettings } from '../settings.ts';
import { BEHIND_MS } from './unique-facts.ts';
import {
  pauseUntilRootsAreEqual,
  waitForSteadyState,
  readAllFinalStates,
  readStatesAfterEarlyEnd,
} from '../steps.ts';
import { STORE } from './calls.ts';
import { availability } from './checkers/availability.ts';
import { convergence } from './checkers/convergence.ts';
import { honestRoot } from './checkers/honest-root.ts';
import { noFailedWrites } from './checkers/no-failed-writes.ts';
import { proofs } from './checkers/proofs.ts';
import { StoreClients } from './clients.ts';
import { MODEL_CHECKERS } from './model/checkers.ts';

export const storeWorkload: TargetWorkload = {
  name: 'store',
  claims: { [noFailedWrites.name]: OptInClaim },
  createCheckers: (claims) => [
    ...MODEL_CHECKERS,
    convergence,
    honestRoot,
    proofs,
    availability,
    ...(noFailedWrites.name in claims ? [noFailedWrites] : []),
  ],
  lanes: [
    {
      name: 'behind',
      description: 'A node is behind while it lacks a write that another node has acknowledged.',
      legend: {
        0: { colour: 'green', meaning: 'up to date' },
        [BEHIND_MS[0]]: { colour: 'amber', meaning: 'over 0.25 s behind' },
        [BEHIND_MS[1]]: { colour: 'red', meaning: 'over 1 s behind' },
      },
      findState: (op) => (LATTICE_EVENTS.behind.is(op) ? String(op.value) : null),
    },
  ],
  findMark: (op) => (LATTICE_EVENTS.rootsMet.is(op) ? 'equal roots' : null),
  visibility: {
    budgetMs: BUDGETS_MS.gossip,
    findWrittenKey: (call) =>
      STORE.write.is(call) && call.input.key.startsWith(FACT_PREFIX) ? call.input.key : null,
    findSeenKey: (op) => (LATTICE_EVENTS.seen.is(op) ? op.value : null),
  },
  open(lab, schedule) {
    const context = getOrCreateContext(lab, schedule);
    const clients = new StoreClients(context, context.facts);
    return {
      async start() {
        await waitForSteadyState(context);
        await clients.start();
      },
      async fetchStatus(name) {
        const member = context.members.find(({ node }) => node.name === name);
        return (await member?.client.fetchStatus().catch(() => null)) ?? null;
      },
      beginChapter: ({ settings }) => void (context.pacer.pace = ScenarioSettings.parse(settings).clients),
      endChapter: () => pauseUntilRootsAreEqual(context),
      stop: () => clients.stop(),
      async readFinal(isWhole) {
        if (!isWhole) return readStatesAfterEarlyEnd(context);
        await readAllFinalStates(context);
        await clients.readFinal();
      },
      // It is the first workload, and so the last to be closed.
      close: () => closeContext(context),
    };
  },
};
