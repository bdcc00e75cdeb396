import * as fc from 'fast-check';
import type { DropRules } from './fault-spec.ts';
import {
  createBridgePartition,
  cutIncomingTraffic,
  splitIntoHalves,
  dropsPacketsFrom,
  isCut,
  isMutual,
  isolateNode,
  createMajoritiesRing,
  splitOffMinorityThird,
  splitNodes,
} from './partitions.ts';

const clusterOf = (minLength: number) =>
  fc.uniqueArray(fc.stringMatching(/^[a-z0-9][a-z0-9-]{0,8}$/), { minLength, maxLength: 9 });

/** Each looks at every pair of up to nine nodes. */
const RUNS = { numRuns: 40 };

async function forEveryVictim(
  claim: (nodes: readonly string[], victim: string) => void,
  minLength = 2,
): Promise<void> {
  await fc.assert(
    fc.property(clusterOf(minLength), fc.nat(), (nodes, number) =>
      claim(nodes, nodes[number % nodes.length] ?? ''),
    ),
    RUNS,
  );
}

async function forEveryCluster(minLength: number, claim: (nodes: readonly string[]) => void): Promise<void> {
  await fc.assert(fc.property(clusterOf(minLength), claim), RUNS);
}

function pairsOf(nodes: readonly string[]): readonly (readonly [string, string])[] {
  return nodes.flatMap((a) => nodes.filter((b) => b !== a).map((b) => [a, b] as const));
}

/** those whom this one hears both ways, itself among them */
function circleOf(nodes: readonly string[], grudges: DropRules, node: string): readonly string[] {
  return nodes.filter((other) => other === node || !isCut(grudges, node, other));
}

function expectSymmetric(nodes: readonly string[], grudges: DropRules): void {
  for (const [a, b] of pairsOf(nodes))
    expect(dropsPacketsFrom(grudges, a, b)).toBe(dropsPacketsFrom(grudges, b, a));
}

describe('every partition', () => {
  it('names every node, and gives nobody a grudge against itself', async () => {
    await forEveryVictim((nodes, victim) => {
      const all = [
        isolateNode(nodes, victim),
        cutIncomingTraffic(nodes, victim),
        splitIntoHalves(nodes),
        createBridgePartition(nodes, victim),
      ];
      for (const grudges of [...all, splitOffMinorityThird(nodes), createMajoritiesRing(nodes)]) {
        expect(Object.keys(grudges).toSorted()).toEqual(nodes.toSorted());
        for (const node of nodes) expect(dropsPacketsFrom(grudges, node, node)).toBe(false);
      }
    }, 4);
  });

  it('survives being written down and read again', async () => {
    await forEveryVictim((nodes, victim) => {
      const grudges = isolateNode(nodes, victim);
      expect(JSON.parse(JSON.stringify(grudges))).toEqual(grudges);
    });
  });
});

describe('oneWay', () => {
  it('makes the victim drop what it is sent, and nobody else', async () => {
    await forEveryVictim((nodes, victim) => {
      const grudges = cutIncomingTraffic(nodes, victim);
      for (const [a, b] of pairsOf(nodes)) {
        expect(dropsPacketsFrom(grudges, a, b)).toBe(a === victim);
        expect(isCut(grudges, a, b)).toBe(a === victim || b === victim);
      }
    });
  });
});

describe('isolate', () => {
  it('cuts exactly the pairs of the victim, at both ends', async () => {
    await forEveryVictim((nodes, victim) => {
      const grudges = isolateNode(nodes, victim);
      for (const [a, b] of pairsOf(nodes)) expect(isCut(grudges, a, b)).toBe(a === victim || b === victim);
      expectSymmetric(nodes, grudges);
    });
  });

  it('is mutual, and deafness is not', async () => {
    await forEveryVictim((nodes, victim) => {
      expect(isMutual(isolateNode(nodes, victim))).toBe(true);
      expect(isMutual(cutIncomingTraffic(nodes, victim))).toBe(false);
    });
  });

  it('refuses a victim that is not there', () => {
    expect(() => isolateNode(['a', 'b'], 'c')).toThrow(RangeError);
  });
});

describe('split', () => {
  it('lets a group hear itself and nobody else, and who is in none hear nobody', async () => {
    await fc.assert(
      fc.property(clusterOf(2), fc.array(fc.nat(3), { minLength: 9, maxLength: 9 }), (nodes, numbers) => {
        const groupOf = (node: string): number => numbers[nodes.indexOf(node)] ?? 0;
        // Those with number 0 are in no group.
        const groups = [1, 2, 3].map((group) => nodes.filter((node) => groupOf(node) === group));
        const grudges = splitNodes(nodes, groups);
        for (const [a, b] of pairsOf(nodes))
          expect(isCut(grudges, a, b)).toBe(groupOf(a) === 0 || groupOf(a) !== groupOf(b));
        expectSymmetric(nodes, grudges);
      }),
    );
  });
});

describe('halves and a minority of a third', () => {
  it('leave two circles that together are everybody', async () => {
    await forEveryCluster(2, (nodes) => {
      for (const grudges of [splitIntoHalves(nodes), splitOffMinorityThird(nodes)]) {
        const circles = new Set(nodes.map((node) => circleOf(nodes, grudges, node).join(' ')));
        expect(circles.size).toBe(2);
        expectSymmetric(nodes, grudges);
      }
    });
  });

  it('are as large as they say', async () => {
    await forEveryCluster(3, (nodes) => {
      const [first = ''] = nodes;
      expect(circleOf(nodes, splitIntoHalves(nodes), first)).toHaveLength(Math.floor(nodes.length / 2));
      expect(circleOf(nodes, splitOffMinorityThird(nodes), first)).toHaveLength(Math.floor(nodes.length / 3));
    });
  });
});

describe('a ring of majorities', () => {
  it('lets everybody hear a majority, and no two the same one', async () => {
    await forEveryCluster(4, (nodes) => {
      const grudges = createMajoritiesRing(nodes);
      const circles = nodes.map((node) => circleOf(nodes, grudges, node));
      for (const circle of circles) {
        expect(circle.length).toBeGreaterThan(nodes.length / 2);
        expect(circle.length).toBeLessThan(nodes.length);
      }
      expect(new Set(circles.map((circle) => circle.join(' '))).size).toBe(nodes.length);
      expectSymmetric(nodes, grudges);
    });
  });

  it('needs four nodes', () => {
    expect(() => createMajoritiesRing(['a', 'b', 'c'])).toThrow(RangeError);
  });
});

describe('a bridge', () => {
  it('is heard by all, and is the only one that both halves hear', async () => {
    await forEveryVictim((nodes, between) => {
      const grudges = createBridgePartition(nodes, between);
      for (const node of nodes.filter((name) => name !== between)) {
        expect(isCut(grudges, node, between)).toBe(false);
        expect(circleOf(nodes, grudges, node).length).toBeLessThan(nodes.length);
      }
      expectSymmetric(nodes, grudges);
    }, 3);
  });
});
