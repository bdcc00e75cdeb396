/**
 * The workload `requests`: one pass through requests that are generated from the OpenAPI document (pass.ts). It goes on
 * slowly while faults come and go, and sends what is left when the other clients have stopped.
 */
import type { Checker, WorkloadClients, TargetWorkload } from 'aethel-chaos/plugin';
import { waitForAll } from '../util/errors.ts';
import { pickOne } from '../util/random.ts';
import { poll } from '../util/poll.ts';
import { contextOf } from '../context.ts';
import type { Context } from '../context.ts';
import { Loops } from '../loops.ts';
import { probed } from '../lungs/checkers/probed.ts';
import type { Member } from '../member.ts';
import { OBSERVED } from '../observations.ts';
import { callersOf } from './callers.ts';
import { DENIED, Pass } from './pass.ts';

/** A pass takes about three minutes. */
const TURN = { everyMs: 1_000, requests: 6 };
const REST = { everyMs: 100, budgetMs: 30_000 };

export const REQUEST_CHECKERS: readonly Checker[] = [
  probed('bad-input', 'bad input gets a 4xx problem and changes nothing', 'P7'),
  probed('write-access', 'exactly the callers with the right may write and operate', 'P6'),
  ifClosed(probed('read-access', 'exactly the callers with the right may read', 'P10')),
];

export const requestsWorkload: TargetWorkload = {
  name: 'requests',
  createCheckers: () => REQUEST_CHECKERS,
  open: (lab, schedule) => (lab.cluster.backend === 'simulated' ? null : clientsOf(contextOf(lab, schedule))),
};

function clientsOf({ cluster, members, history, random, recorder, time, signal }: Context): WorkloadClients {
  const pass = new Pass(callersOf(cluster), random);
  const loops = new Loops(time);
  const send = async ({ node, client }: Member, count: number): Promise<void> => {
    if (node.state === 'running' && client.http !== null && !recorder.isPaused)
      await pass.send(client.http, count, (probe) => history.add(OBSERVED.probe.op(probe, node.name)));
  };
  const sendRest = async (): Promise<true | null> => {
    await waitForAll([...members, ...members].map((member) => send(member, Infinity)));
    return pass.open.length === 0 || null;
  };
  return {
    start: async () => loops.every(TURN.everyMs, 0, () => send(pickOne(members, random), TURN.requests)),
    stop: () => loops.stop(),
    async readFinal(isWhole) {
      if (isWhole) await poll(sendRest, { ...REST, time, signal });
      for (const probe of pass.open) history.add(OBSERVED.probe.op(probe, members[0]?.node.name ?? ''));
    },
  };
}

/** Where everybody may read, a pass says nothing about privacy. */
function ifClosed(checker: Checker): Checker {
  return {
    ...checker,
    begin(nodes, share) {
      const checking = checker.begin(nodes, share);
      let isClosed = false;
      return {
        add(op) {
          checking.add(op);
          // Only an operator gets a backup, also where reads are open.
          if (OBSERVED.probe.is(op) && op.value.check === checker.name && !op.value.what.includes('/backup'))
            isClosed ||= op.value.wanted.includes(DENIED);
        },
        evaluate: () => ({ ...checking.evaluate(), ...(!isClosed && { promises: [] }) }),
      };
    },
  };
}
