/** The workload `ledger`: two sites of the ledger run on the nodes, and clients pay at both. A scenario claims it. */
import { outcomeLane } from '../../plugin.ts';
import type { Claims, Workload } from '../../plugin.ts';
import { contextOf } from '../context.ts';
import { Claim } from '../settings.ts';
import { keepWriting } from '../steps.ts';
import { LEDGER_CHECKERS } from './checkers.ts';
import { PAY } from './ops.ts';
import { Payers, whyNoLedger } from './payers.ts';
import { TWO_SITES } from './sites.ts';

const ACTIONS = {
  /** the ledger's process at the node's site is killed, and started again afterwards */
  'kill-ledger': { fields: {} },
  /** a second process of the node's site serves clients too */
  'clone-ledger': { fields: {} },
};

/** @param program default: this checkout's ledger */
export function ledgerWorkload(program?: string): Workload {
  return {
    name: 'ledger',
    claims: { ledger: Claim },
    actions: ACTIONS,
    checkers: (claims) => ('ledger' in claims ? LEDGER_CHECKERS : []),
    lanes: [outcomeLane(PAY.f)],
    open(lab, schedule) {
      const context = contextOf(lab, schedule);
      const isClaimed = [schedule, ...(schedule.chapters ?? [])].some(({ claims }) => 'ledger' in claims);
      const witnesses: readonly string[] = isClaimed ? Object.values(TWO_SITES).flat() : [];
      let payers: Payers | undefined;
      const begin = async ({ claims }: { readonly claims: Claims }): Promise<void> => {
        if (!('ledger' in claims)) return;
        payers = await Payers.start(context, program);
        await keepWriting(context, context.members);
      };
      const end = async (isWhole: boolean): Promise<void> => {
        await (isWhole ? payers?.finish() : payers?.readLast());
        // Its heartbeats would keep the roots from settling.
        await payers?.close();
        payers = undefined;
      };
      return {
        start: () => begin(schedule),
        beginChapter: begin,
        endChapter: () => end(true),
        action({ action, nodes }) {
          if (!Object.hasOwn(ACTIONS, action)) return null;
          const kind = action === 'kill-ledger' ? 'kill' : 'clone';
          const isPossible = nodes.every((node) => witnesses.includes(node));
          return {
            whyNot: isPossible
              ? whyNoLedger(context)
              : `${action} needs the claim \`ledger\`, and one of node1 to node4`,
            perform: async (hold) =>
              void (await Promise.all(nodes.map(async (node) => payers?.disturb(kind, node, hold)))),
          };
        },
        recover: async (healedAt) => payers?.recover(healedAt),
        readFinal: end,
        close: async () => payers?.close(),
      };
    },
  };
}
