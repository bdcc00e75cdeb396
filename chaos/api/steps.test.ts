/** The type checker verifies this file: `npm run check -- types` fails if a line that it must refuse compiles. */
import { readScenarioFile } from '../core/scenario/file.ts';
import { COMMON_TARGET_SCHEMA } from '../compose/schema.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import type { Step } from './index.ts';

const TARGET = {
  ...COMMON_TARGET_SCHEMA,
  faults: BUILT_IN_FAULTS,
  createLayout: () => ({ nodes: ['db', 'api'], servers: ['api'], services: new Map(), ports: ['sql'] }),
};

it.each<Step>([
  { kill: 'db' },
  { loss: ['db', 'api'], percent: 30, for: '2s' },
  { isolate: 'db', ports: ['sql'], direction: 'in', after: 500 },
  { link: 'db', from: 'api', latency: '1.5s', times: 2 },
])('compiles the step %j, which a file may have too', (step) => {
  expect(() => parseStep(step)).not.toThrow();
});

it('neither compiles nor reads a misspelt fault', () => {
  // @ts-expect-error
  expect(() => parseStep({ kil: 'db' })).toThrow(/^s\.yml:3: .* needs exactly one of .*kill/);
});

it('neither compiles nor reads an unknown option', () => {
  // @ts-expect-error
  expect(() => parseStep({ loss: 'db', precent: 30 })).toThrow(
    /^s\.yml:3: .*"precent"\. The valid keys are loss, .*percent/,
  );
});

it('neither compiles nor reads the option of another fault, or two faults in one step', () => {
  // @ts-expect-error
  expect(() => parseStep({ kill: 'db', percent: 30 })).toThrow('"percent"');
  // @ts-expect-error
  expect(() => parseStep({ kill: 'db', freeze: 'api' })).toThrow('needs exactly one of');
});

it('neither compiles nor reads a wrong value', () => {
  // @ts-expect-error
  expect(() => parseStep({ loss: 'db', percent: 'lots' })).toThrow(/^s\.yml:3: steps\.0\.percent/);
  // @ts-expect-error
  expect(() => parseStep({ kill: 'db', for: 'ever' })).toThrow('must be a time');
  // @ts-expect-error
  expect(() => parseStep({ isolate: 'db', direction: 'up' })).toThrow('steps.0.direction');
});

function parseStep(step: Step): unknown {
  return readScenarioFile('s.yml', TARGET, null, `name: s\nsteps:\n  - ${JSON.stringify(step)}`);
}
