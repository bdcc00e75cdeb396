/** The steps that ledger/README.md requires of the operator after a failure. The lab performs no other repair. */
import { z } from 'zod';
import { LimitExceededError } from 'aethel-chaos/plugin';
import { getLogTail } from '../util/errors.ts';
import { parseJsonOrText } from '../util/json.ts';
import { poll } from '../util/poll.ts';
import type { GateContext } from '../context.ts';
import type { LedgerProcess } from './process.ts';
import type { Ledger } from './sites.ts';

/** The part of `GET /sites` that names the witnesses by their peer ids. */
const Sites = z.object({ sites: z.array(z.object({ name: z.string(), witnesses: z.array(z.string()) })) });

/** As for the recovery of the ledger. An order may fail while the witnesses are still catching up. */
const ORDER_PATIENCE = { everyMs: 500, budgetMs: 45_000 };

/**
 * A node with an empty disk has a new peer id, and no vote until the operator names it as a witness. Call this function
 * when the nodes have recovered.
 *
 * @throws LimitExceededError if a site does not carry out the order
 */
export async function replaceWipedWitnesses(context: GateContext, ledger: Ledger): Promise<void> {
  const { observer, clock, signal } = context;

  for (const [site, nodes] of Object.entries(ledger.layout.witnesses)) {
    const peerIds = nodes.flatMap((node) => observer.findLatest(node)?.status.peer_id ?? []);
    const siteProcess = ledger.processes.find((candidate) => candidate.site === site);
    if (siteProcess === undefined || peerIds.length < nodes.length) continue;

    let lastOutput = `${siteProcess.name} does not respond`;
    const tryToConfigure = async (): Promise<true | null> => {
      const witnesses = await readWitnesses(siteProcess);
      if (witnesses === null) return null;
      if (peerIds.every((id) => witnesses.includes(id))) return true;

      context.reportProgress(`the operator replaces a witness of ${site}`);
      const { output } = await ledger.run(['configure', '--at', siteProcess.url, '--witnesses', ...peerIds]);
      lastOutput = getLogTail(output);
      return null;
    };

    const isDone = await poll(tryToConfigure, {
      ...ORDER_PATIENCE,
      signal,
      time: clock.createStopwatch(context),
    });
    if (isDone === null)
      throw new LimitExceededError(`${site} to accept its new witness`, ORDER_PATIENCE.budgetMs, lastOutput);
  }
}

/** @returns the witnesses of the process's own site; null if the process does not report them */
async function readWitnesses(siteProcess: LedgerProcess): Promise<readonly string[] | null> {
  const response = Sites.safeParse(parseJsonOrText(await siteProcess.ask('/sites')));
  return response.data?.sites.find(({ name }) => name === siteProcess.site)?.witnesses ?? null;
}
