import type { IncomingMessage } from 'node:http';
import { readJsonBytes } from './body.ts';

it('refuses a Content-Type with thousands of blanks in no time', () => {
  const type = `application/json${' '.repeat(15_000)}x`;
  const before = process.cpuUsage().user;
  for (let n = 0; n < 20; n += 1)
    expect(() => readJsonBytes({ headers: { 'content-type': type } } as IncomingMessage, 1)).toThrow('UTF-8');
  expect(process.cpuUsage().user - before).toBeLessThan(1_000_000);
});
