/** The lab runs from a checkout, or as the package aethel-chaos (scripts/build-lab.ts), which has no node to test. */

export const IS_PACKAGED = !import.meta.url.endsWith('.ts');

/** What people type to start it. */
export const PROGRAM = IS_PACKAGED ? 'npx aethel-chaos' : 'npm run chaos --';

/** @returns null if this Node can run the lab */
export function whyNodeIsTooOld(): string | null {
  const { node } = process.versions;
  return Number.parseInt(node, 10) >= 24 ? null : `aethel-chaos needs Node 24 or newer, not ${node}`;
}

/** For a part of a message that is true only in a checkout. */
export function inCheckout(text: string): string {
  return IS_PACKAGED ? '' : text;
}
