/** docs/reference/faults.md: the lab's faults, verbs, scenarios and checkers, from the tables that the lab runs on. */
import { z } from 'zod';
import type { FaultKind } from '../../chaos/core/fault-kind.ts';
import { LATTICE_SCHEMA } from '../../gate/schema.ts';
import { GATE, SCENARIOS } from '../../gate/scenarios/index.ts';
import { listCheckers } from '../../chaos/core/run/history-evaluator.ts';
import { collectClaimSchemas } from '../../chaos/core/scenario/file.ts';
import { collectVerbs } from '../../chaos/core/scenario/verbs.ts';
import { BUILT_IN_FAULTS } from '../../chaos/faults/index.ts';
import { LATTICE_FAULTS } from '../../gate/faults/index.ts';
import { code, page, table } from './markdown.ts';
import { typeOf } from './schema-rows.ts';
import type { Schema } from './schema-rows.ts';

const FAULT_HEAD = ['fault', 'needs', 'what it does', 'proof that it took effect'];
const CAPABILITIES = [
  ['`cut`', 'nftables', 'nftables', 'proxies; a reset affects both ends', 'yes'],
  ['`loss`, `dns`', 'nftables', 'nftables', 'no', 'no'],
  [
    '`delay`',
    '[proxies](scenarios.md#links)',
    'the same; open connections are reset',
    'no',
    'without jitter',
  ],
  ['`link`', 'proxies', 'the same; open connections are reset', 'no', 'no'],
  ['`syscalls`', 'strace', 'strace', 'no', 'no'],
  ['`crash`', 'yes', 'yes', 'no', 'no'],
  ['`disk`', 'ext4 on a loop device', 'the same', 'no', 'only `power-loss`'],
  ['`changeState`', 'yes', 'yes', 'yes', 'yes'],
  ['`runInStateDirectory`', 'yes', 'yes', 'yes', 'no'],
  ['`clock`', 'libfaketime, without drift', 'libfaketime', 'no', 'without drift'],
  ['`startCpuHogs`, `startElsewhere`', 'yes', 'yes', 'yes', 'no'],
];

export function faultsPage(): string {
  const own = LATTICE_FAULTS.filter(({ name }) => !BUILT_IN_FAULTS.some((kind) => kind.name === name));
  return page('Faults, scenarios and checkers', [
    '## Faults',
    'A fault is unsupported on a cluster that lacks the capability that it needs. Every node takes signals.',
    table(FAULT_HEAD, BUILT_IN_FAULTS.map(faultRow)),
    'The lattice adds these, on real nodes:',
    table(FAULT_HEAD, own.map(faultRow)),
    '## Capabilities',
    '"Any project" is your own [target](targets.md). The other columns are the three backends of the lattice.',
    table(['capability', 'any project', 'containers', 'processes', 'simulated'], CAPABILITIES),
    '## Verbs',
    'A step of a [scenario file](scenarios.md) has one of these verbs.',
    table(['verb', 'nodes', 'fields'], verbRows()),
    '## Scenarios',
    '`npm run chaos -- run NAME` runs one of them on the lattice.',
    table(['scenario', 'in the gate', 'what it does'], scenarioRows()),
    '## Checkers',
    'These judge the lattice. P1 to P10 are its [promises](../DESIGN.md).',
    table(['checker', 'runs', 'promises', 'what must hold'], checkerRows()),
  ]);
}

function faultRow({ name, needs, docs }: FaultKind): string[] {
  return [code(name), needs === undefined ? '' : code(needs), docs?.does ?? '', docs?.proof ?? ''];
}

function verbRows(): readonly string[][] {
  return Array.from(collectVerbs(LATTICE_SCHEMA), ([name, { fields, isClusterWide }]) => [
    code(name),
    isClusterWide === true ? 'only `all`' : 'any',
    Object.entries(fields).map(fieldOf).join('; '),
  ]);
}

function fieldOf([name, field]: readonly [string, z.core.$ZodType]): string {
  const schema = z.toJSONSchema(field, { io: 'input' }) as Schema;
  const { success, data } = z.safeParse(field, undefined);
  const absent = data === undefined ? 'optional' : `default ${code(JSON.stringify(data))}`;
  const facts = [typeOf(schema), success ? absent : 'required', schema.description ?? []].flat();
  return `${code(name)} (${facts.join(', ')})`;
}

function scenarioRows(): readonly string[][] {
  const gate = new Map(
    GATE.map(({ scenario, isInQuickGate, backend }) => [
      scenario.name,
      isInQuickGate ? 'yes, also the quick one' : backend ? `if ${backend}` : 'yes',
    ]),
  );
  return Array.from(SCENARIOS, ([name, { says }]) => [code(name), gate.get(name) ?? 'no', says]);
}

function checkerRows(): readonly string[][] {
  const rows = new Map<string, string[]>();
  for (const needed of [null, ...Object.keys(collectClaimSchemas(LATTICE_SCHEMA))]) {
    const checkers = listCheckers(LATTICE_SCHEMA, {
      claims: needed === null ? {} : { [needed]: true },
      exceptions: {},
    });
    for (const { name, claim, promises = [], needsRealNodes } of checkers) {
      const when = needed === null ? 'always' : `with the claim ${code(needed)}`;
      const where = needsRealNodes === true ? ', on real nodes' : '';
      if (!rows.has(name)) rows.set(name, [code(name), when + where, promises.join(', '), claim]);
    }
  }
  return [...rows.values()];
}
