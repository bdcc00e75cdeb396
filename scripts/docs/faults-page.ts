/** docs/reference/faults.md: the lab's faults, verbs, scenarios and checkers, from the tables that the lab runs on. */
import { z } from 'zod';
import { KINDS } from '../../chaos/faults/registry.ts';
import { DIALECT } from '../../chaos/lattice/dialect.ts';
import { GATE, SCENARIOS } from '../../chaos/lattice/scenarios/index.ts';
import { checkersOf } from '../../chaos/core/run/judgement.ts';
import { claimsOf } from '../../chaos/core/scenario/file.ts';
import { verbsOf } from '../../chaos/core/scenario/verbs.ts';
import { code, page, table } from './markdown.ts';
import { typeOf } from './schema-rows.ts';
import type { Schema } from './schema-rows.ts';

export function faultsPage(): string {
  return page('Faults, scenarios and checkers', [
    '## Faults',
    'Your own [target](targets.md) takes the faults marked "any project". The others need nodes of the lattice.',
    table(
      ['fault', 'any project', 'containers', 'processes', 'simulated', 'proof that it took effect'],
      faultRows(),
    ),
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

function faultRows(): readonly string[][] {
  return Array.from(KINDS, ([name, { backends, proof }]) => [
    code(name),
    typeof backends.containers !== 'string' && 'anyProject' in backends.containers ? 'yes' : 'no',
    ...[backends.containers, backends.processes].map((way) =>
      typeof way === 'string' ? `No: ${way}.` : way.by,
    ),
    backends.simulated === null ? 'no' : 'yes',
    proof,
  ]);
}

function verbRows(): readonly string[][] {
  return Array.from(verbsOf(DIALECT), ([name, { fields, isForAll }]) => [
    code(name),
    isForAll === true ? 'only `all`' : 'any',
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
    GATE.map(({ scenario, quick }) => [scenario.name, quick ? 'yes, also `--quick`' : 'yes']),
  );
  return Array.from(SCENARIOS, ([name, { says }]) => [code(name), gate.get(name) ?? 'no', says]);
}

function checkerRows(): readonly string[][] {
  const rows = new Map<string, string[]>();
  for (const needed of [null, ...Object.keys(claimsOf(DIALECT))]) {
    const checkers = checkersOf(DIALECT, {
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
