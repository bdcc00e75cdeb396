/** The lab runs from a checkout, or as the package aethel-chaos (scripts/build-lab.ts), which has no node to test. */

export const IS_PACKAGED = !import.meta.url.endsWith('.ts');

/** What people type to start it. */
export const PROGRAM = IS_PACKAGED ? 'npx aethel-chaos' : 'npm run chaos --';
