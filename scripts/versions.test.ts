import { listVersionMismatches } from './versions.ts';

it('finds the version of package.json in every file that repeats it', () => {
  expect(listVersionMismatches()).toEqual([]);
});

it('names each of them when only package.json changes', () => {
  expect(listVersionMismatches('0.0.1').join('\n')).toMatch(/package-lock.*Chart.*aethel\.yaml.*CHANGELOG/s);
});
