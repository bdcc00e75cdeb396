/** P9: a node whose disk is full refuses writes. It does not acknowledge more than its files can hold. */
import { TRIAL_KEY_PREFIX } from '../../cluster/trial-keys.ts';
import { ask, keyPath, putOf, recorder } from './probe.ts';
import type { FaultProbe } from './probe.ts';

/** In all, twice the size of the files of a small store. */
const WRITES = { count: 128, bytes: 65_000 };

export const fullDisk: FaultProbe = async (play, member) => ({
  inForce: async () => {
    let found: string | null = '201';
    for (let i = 0; i < WRITES.count && found?.startsWith('2') === true; i += 1) {
      const path = keyPath(`${TRIAL_KEY_PREFIX}full/${member.node.name}/${i}`);
      found = (await ask(play, member, path, putOf('x'.repeat(WRITES.bytes)))).status;
    }
    const what = `the last of up to ${WRITES.count} writes of ${WRITES.bytes} bytes`;
    recorder(play, member, 'refuses-when-full')({ what, wanted: ['507'], found });
  },
});
