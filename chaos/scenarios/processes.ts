/** Faults of whole processes, alone and under a cut, and the operator's hand. */
import { say } from '../kernel/messages/message.ts';
import { budgets } from '../checkers/budgets.ts';
import { modeHonesty } from '../checkers/mode-honesty.ts';
import { isolate } from '../faults/grudges.ts';
import { cut } from './cuts.ts';
import { FIRST, scheduled } from './scheduled.ts';

/** The promise of the disk: a node is killed in the middle of its writes and starts again on what it had. */
export const nodeKill = scheduled({
  name: 'node-kill',
  // The budget for noticing is 300 ms.
  statusEveryMs: 40,
  says: say('scenario.node-kill'),
  always: FIRST,
  checkers: [budgets],
  steps: ({ victim }) => [{ at: 500, holdMs: 3_000, spec: { kind: 'kill', nodes: [victim] } }],
});

export const killAllButOne = scheduled({
  name: 'kill-all-but-one',
  says: say('scenario.kill-all-but-one'),
  checkers: [modeHonesty],
  steps: ({ nodes, victim }) => [
    { at: 500, holdMs: 5_000, spec: { kind: 'kill', nodes: nodes.filter((node) => node !== victim) } },
  ],
});

export const freezeThaw = scheduled({
  name: 'freeze-thaw',
  says: say('scenario.freeze-thaw'),
  steps: ({ victim }) => [
    { at: 500, holdMs: 6_000, spec: { kind: 'freeze', nodes: [victim], how: 'sigstop' } },
  ],
});

export const restartUnderCut = scheduled({
  name: 'restart-under-cut',
  says: say('scenario.restart-under-cut'),
  steps: ({ nodes, victim }) => [
    { at: 500, holdMs: 12_000, spec: cut(isolate(nodes, victim), 'p2p') },
    { at: 3_500, holdMs: 1_500, spec: { kind: 'kill', nodes: [victim] } },
  ],
});

export const killAlone = scheduled({
  name: 'kill-alone',
  says: say('scenario.kill-alone'),
  steps: ({ nodes, victim }) => [
    { at: 500, holdMs: 9_000, spec: cut(isolate(nodes, victim), 'both') },
    { at: 4_000, holdMs: 1_500, spec: { kind: 'kill', nodes: [victim] } },
  ],
});

export const forcedModes = scheduled({
  name: 'forced-modes',
  says: say('scenario.forced-modes'),
  checkers: [modeHonesty],
  steps: ({ nodes: [one = '', other = '', third = ''] }) => [
    { at: 500, holdMs: 6_000, force: 'HTTP', node: one },
    { at: 700, holdMs: 5_000, force: 'HTTP', node: other },
    { at: 900, holdMs: 4_000, force: 'P2P', node: third },
  ],
});
