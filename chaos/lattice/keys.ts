/** Key prefixes of the workloads. A checker uses them to find its writes in a history. */

/** unique facts: each is written once and looked for on every other node */
export const FACT_PREFIX = 'fact/';
/** registers that count upwards, each written by one client */
export const REGISTER_PREFIX = 'register/';
/** keys that several nodes write at the same time */
export const SHARED_PREFIX = 'shared/';
/** transfers between accounts */
export const BANK_PREFIX = 'bank/';
