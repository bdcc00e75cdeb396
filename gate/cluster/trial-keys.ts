/** Faults write under these keys to test whether a node accepts writes. Checkers ignore them. */
export const TRIAL_KEYS = 'lab/trial/';
