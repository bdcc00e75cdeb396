/** Computes the limit above which a measured time fails a run. The checker `budgets` and the reports both use it. */
import { RECOVERY_MEASUREMENT } from '../model/budgets.ts';
import type { Reachability } from './reachability.ts';

/** @param measurement `what` is its name, and `from` the time at which it began. */
export function computeMeasurementLimitMs(
  measurement: { readonly what: string; readonly from: number; readonly budgetMs: number },
  reachability: Reachability,
  nodeNames: readonly string[],
): number {
  const { what, from, budgetMs } = measurement;
  if (reachability.hasVirtualTime) return budgetMs;

  const limitMs = reachability.computeLimitMs(budgetMs);
  if (what !== RECOVERY_MEASUREMENT) return limitMs;

  // A node that has repeatedly lost its P2P transport deliberately waits longer before it uses P2P again.
  const extraDelaysMs = nodeNames.map((node) => reachability.computeExtraFailbackDelayMs(node, from));
  return limitMs + Math.max(0, ...extraDelaysMs);
}
