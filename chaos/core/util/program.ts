/** How users start the lab, and which Node it needs. */

/** The command that messages tell users to type. A project that wraps the lab in a script names that script here. */
export const PROGRAM = process.env['AETHEL_CHAOS_PROGRAM'] ?? 'npx aethel-chaos';

/** @returns null if this Node can run the lab */
export function whyNodeIsTooOld(): string | null {
  const { node } = process.versions;
  return Number.parseInt(node, 10) >= 24 ? null : `aethel-chaos needs Node 24 or newer, not ${node}`;
}
