/** The promises of DESIGN section 1. Checkers name those that they test, and the gate's table has a column for each. */

const NOT_OF_P9 =
  'no upgrade, full memory, restore into an empty node, start on a full disk, or copy older than a tombstone purge';

export const PROMISES = {
  P1: { says: 'acknowledged writes survive' },
  P2: { says: 'the nodes converge' },
  P3: { says: 'the mode is honest' },
  P4: { says: 'one lung is enough' },
  P5: { says: 'no conflict is swallowed' },
  P6: {
    says: 'only members take part',
    gap: 'only one member lies',
  },
  P7: { says: 'bad input changes nothing' },
  P8: { says: 'a root means something' },
  P9: {
    says: 'stored data stays',
    gap: NOT_OF_P9,
  },
  P10: {
    says: 'traffic and reads are private',
    gap: 'client certificates, and the refusal of clients without TLS, are not checked',
  },
};

export type PromiseId = keyof typeof PROMISES;
