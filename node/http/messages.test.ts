import { execFileSync } from 'node:child_process';

/** Only a process with V8's own functions can tell how an object is laid out. */
const PROGRAM = `
  import express from 'express';
  import { HttpServer } from '${new URL('server.ts', import.meta.url).href}';
  const server = new HttpServer({ host: '127.0.0.1', port: 0 });
  const url = 'http://127.0.0.1:' + (await server.listen());
  server.serve(express().use((request, response) => {
    response.json([%HasFastProperties(request), %HasFastProperties(response)]);
  }));
  const answers = new Set();
  for (let n = 0; n < 20; n += 1) answers.add(await (await fetch(url)).text());
  console.log(...answers);
  await server.close();
`;

it('makes requests and responses that V8 does not turn into dictionaries', () => {
  const args = ['--allow-natives-syntax', '--input-type=module', '--eval', PROGRAM];
  expect(execFileSync(process.execPath, args, { encoding: 'utf8', timeout: 20_000 })).toBe('[true,true]\n');
});
