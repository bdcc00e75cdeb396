/** The faults of a ledger process. A step names the node beside the process, and the process is healed afterwards. */
import { z } from 'zod';
import type { ScheduledAction, EvidenceCheck } from 'aethel-chaos/plugin';
import type { Payers } from './payers.ts';
import type { LedgerProcess } from './process.ts';

interface ProcessFault {
  readonly fields: z.ZodRawShape;
  /** Why the fault is impossible on the lab's machine, where the processes run even if the nodes are containers. */
  readonly unsupportedReason: string | null;
  /** @returns the checks that prove the fault, if a call that succeeds is not proof enough */
  inject(
    payers: Payers,
    target: LedgerProcess,
    fields: ScheduledAction['fields'],
  ): Promise<readonly EvidenceCheck[] | void>;
  heal(payers: Payers, target: LedgerProcess): Promise<void>;
}

const JumpMs = z.int().min(-86_400_000).max(86_400_000).describe('the wall clock jumps by this much');

export const PROCESS_FAULTS = {
  'kill-ledger': {
    fields: {},
    unsupportedReason: null,
    inject: (payers, target) => payers.stop(target, 'killed'),
    async heal(payers, target) {
      await payers.resume(target);
      await target.waitUntilResponding();
    },
  },
  'freeze-ledger': {
    fields: {},
    unsupportedReason:
      process.platform === 'win32'
        ? 'Windows cannot freeze the processes of the ledger; run the lab in WSL'
        : null,
    inject: (payers, target) => payers.stop(target, 'frozen'),
    heal: (payers, target) => payers.resume(target),
  },
  'shift-ledger-clock': {
    fields: { jumpMs: JumpMs },
    unsupportedReason: null,
    async inject(payers, target, fields) {
      const jumpMs = JumpMs.parse(fields['jumpMs']);
      payers.recordState(target, 'wrong-clock');
      const earliestMs = Date.now() + jumpMs;
      const reportedMs = await target.shiftClock(jumpMs);
      const holds = earliestMs <= reportedMs && reportedMs <= Date.now() + jumpMs;
      return [{ claim: `${target.name} reads a time that is shifted by ${jumpMs} ms`, holds }];
    },
    async heal(payers, target) {
      await target.shiftClock(0);
      payers.recordState(target, 'started');
    },
  },
  'fill-ledger-disk': {
    fields: {},
    unsupportedReason:
      process.platform === 'linux' ? null : 'only Linux can stop the writes of a running ledger process',
    async inject(_payers, target) {
      const limit = await target.limitFileSize(0);
      return [{ claim: `${target.name} may write files of up to ${limit} bytes`, holds: limit === '0' }];
    },
    async heal(_payers, target) {
      await target.limitFileSize('unlimited');
    },
  },
} as const satisfies Record<string, ProcessFault>;

export type ProcessFaultName = keyof typeof PROCESS_FAULTS;

export function findProcessFault(action: string): ProcessFault | null {
  return Object.hasOwn(PROCESS_FAULTS, action) ? PROCESS_FAULTS[action as ProcessFaultName] : null;
}
