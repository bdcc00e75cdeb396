import { isolate } from '../core/grudges.ts';
import { FAULT_LABELS } from './labels.ts';
import { FaultSpec, KINDS, namedBy, trialsFor } from './registry.ts';

const PARTITION = {
  kind: 'partition',
  grudges: isolate(['node1', 'node2'], 'node1'),
  ports: ['p2p'],
  how: 'drop',
};

describe('a fault as data', () => {
  it('comes back as it was from a file', () => {
    const spec = FaultSpec.parse(PARTITION);
    expect(FaultSpec.parse(JSON.parse(JSON.stringify(spec)))).toEqual(spec);
  });

  it.each([
    ['an unknown kind', { kind: 'earthquake', nodes: ['node1'] }],
    ['a field too many', { kind: 'kill', nodes: ['node1'], hard: true }],
    ['nobody to strike', { kind: 'kill', nodes: [] }],
    ['a node twice', { kind: 'kill', nodes: ['node1', 'node1'] }],
    ['a name with something behind it', { kind: 'kill', nodes: ['node1; reboot'] }],
    ['a loss of everything', { kind: 'loss', nodes: ['node1'], percent: 100 }],
    ['no port', { ...PARTITION, ports: [] }],
  ])('refuses %s', (_, spec) => {
    expect(FaultSpec.safeParse(spec).success).toBe(false);
  });

  it('names everybody whom it strikes', () => {
    expect(namedBy(FaultSpec.parse(PARTITION))).toEqual(['node1', 'node2']);
    expect(namedBy({ kind: 'kill', nodes: ['node3'] })).toEqual(['node3']);
    expect(namedBy({ kind: 'scale', to: 3 })).toEqual([]);
  });
});

describe('the registry of faults', () => {
  it('tries every kind, with specs that its schema takes', () => {
    const trials = trialsFor(['node1', 'node2', 'node3']);
    expect(new Set(trials.map(({ spec }) => spec.kind))).toEqual(new Set(KINDS.keys()));
    for (const { spec } of trials) expect(FaultSpec.parse(spec)).toEqual(spec);
    expect(new Set(trials.map(({ name }) => name)).size).toBe(trials.length);
  });

  it('has a label for every kind, which reports show', () => {
    expect([...KINDS.keys()].filter((kind) => !(kind in FAULT_LABELS))).toEqual([]);
  });
});
