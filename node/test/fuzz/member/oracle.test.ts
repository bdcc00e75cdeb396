import { findImpossibleSamples, findInternalErrors } from './oracle.ts';

it.each([
  ['a crash', '{"level":"error","tag":"STARTUP","message":"crashed"}'],
  ['an error that a guard has caught', '{"level":"error","message":"a metric could not be recorded"}'],
  ['an error that is reported as a refusal', '{"level":"warn","message":"refused (x is not a function)"}'],
  ['output that is not from the log', 'FATAL ERROR: heap out of memory'],
])('finds %s in the output of a node', (_title, line) => {
  expect(findInternalErrors(`{"level":"info"}\n${line}\n`)).toEqual([line]);
});

it('accepts a report about a lying member', () => {
  expect(findInternalErrors('{"level":"error","tag":"RECONCILIATION","message":"equivocation"}\n')).toEqual(
    [],
  );
});

it('finds metrics that are negative or not finite', () => {
  const impossible = ['aethel_a -1', 'aethel_b{zone="x y"} Nan', 'aethel_c +Inf'];

  expect(findImpossibleSamples(['aethel_d{le="+Inf"} 3', ...impossible].join('\n'))).toEqual(impossible);
});
