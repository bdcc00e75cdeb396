/** A wait that ends no run: a checker judges afterwards whether the awaited thing came in time. */
import { poll } from './util/poll.ts';
import type { Context } from './context.ts';

/** @param budgetMs on the unstarved clock; default: the limit of a recovery. @returns whether it became true */
export async function eventually(
  context: Context,
  isSo: () => boolean | Promise<boolean>,
  budgetMs = context.reachability.recoveryLimitMs,
): Promise<boolean> {
  const patience = { everyMs: 50, budgetMs, signal: context.signal, time: context.clock.stopwatch(context) };
  return (await poll(async () => (await isSo()) || null, patience)) !== null;
}
