import * as fc from 'fast-check';
import type { NodeId } from '../ids.ts';
import { findSuspiciousAdmitters } from './sybil-detection.ts';

type Certificate = readonly [admitter: string, member: string];

const HEARD = ['self', 'honest', 'liar'];
const INVENTED = Array.from({ length: 10 }, (_, n) => `invented ${n}`);
const all = (admitter: string): readonly Certificate[] => INVENTED.map((member) => [admitter, member]);

describe('who is named for unheard members', () => {
  it.each<[string, readonly Certificate[], string, number]>([
    ['admits them all', all('liar'), 'liar', 10],
    ['lets them admit each other too', [...all('liar'), ...INVENTED.flatMap(all)], 'liar', 10],
    [
      'admits two, which both admit the others',
      [['liar', 'a'], ['liar', 'b'], ...all('a'), ...all('b')],
      'liar',
      12,
    ],
    ['admits a chain', INVENTED.map((id, n) => [INVENTED[n - 1] ?? 'liar', id]), 'invented 0', 9],
    ['was never heard here, and an honest member admitted it', [['honest', 'far'], ...all('far')], 'far', 10],
  ])('a liar that %s', (_what, certificates, id, members) => {
    expect(named(certificates, 8)).toEqual([{ id, members }]);
  });

  it('nobody for members that two heard ones admitted', () => {
    expect(named([...all('liar'), ...all('honest')], 1)).toEqual([]);
  });

  it('only somebody without whom at least that many are gone', async () => {
    const name = fc.constantFrom(...HEARD, ...INVENTED);
    await fc.assert(
      fc.property(fc.array(fc.tuple(name, name), { minLength: 8, maxLength: 24 }), (certificates) => {
        const before = unheardOf(certificates);
        for (const { id, members } of named(certificates, 2)) {
          const after = unheardOf(certificates.filter(([admitter]) => admitter !== id));
          expect(before.size - after.size).toBeGreaterThanOrEqual(members);
        }
      }),
    );
  });
});

function named(certificates: readonly Certificate[], min: number) {
  const getNodesAdmittedBy = (id: string) =>
    certificates.flatMap(([admitter, member]) => (admitter === id ? (member as NodeId) : []));
  return findSuspiciousAdmitters(
    { seenMembers: new Set(HEARD as NodeId[]), unseenMembers: unheardOf(certificates), getNodesAdmittedBy },
    min,
  );
}

/** Whom the certificates put on the list, besides the heard members. */
function unheardOf(certificates: readonly Certificate[]): ReadonlySet<NodeId> {
  const list = new Set(HEARD);
  for (const id of list) for (const [admitter, member] of certificates) if (admitter === id) list.add(member);
  return new Set([...list].slice(HEARD.length) as NodeId[]);
}
