import * as fc from 'fast-check';
import { CODE_POINT } from '../../sim/code-point.ts';
import { apiServer } from '../../test/support/api-server.ts';
import { FakeLattice } from '../../test/support/fake-lattice.ts';
import { call } from '../test/support/http-client.ts';
import { isExactNumber } from './request/json-scan.ts';
import { CALLS } from './openapi/calls.ts';
import { listPossibleStatuses } from './openapi/document.ts';
import { Problem } from './schemas.ts';
import { volume } from '../../chaos/test/support/volume.ts';

const lattice = new FakeLattice();
const server = apiServer({ api: lattice }, { maxLongPollMs: 5 });
let port = 0;
beforeAll(async () => {
  port = await server.listen();
});
afterAll(() => server.close());

/** Any characters that a request line may contain. */
const pathText = fc
  .array(
    fc.constantFrom(
      'a',
      '/',
      '%2F',
      '%',
      '%ff',
      '%00',
      '..',
      '?',
      '&',
      '=',
      'w=1',
      'w=all',
      'timeout_ms=5',
      'signatures=1',
      'proof=1',
      'wait=0.001',
      'entries=1',
      'prefix=a',
      'start=b',
      'end=a',
      'reverse=1',
      'keys=1',
      'count=1',
      '__proto__',
      ';',
      '+',
      "'",
    ),
    { maxLength: 8 },
  )
  .map((parts) => parts.join(''));
const path = fc
  .tuple(
    fc.constantFrom(
      '/',
      '/health',
      '/ready',
      '/metrics',
      '/openapi.json',
      '/api/lattice/state',
      '/api/lattice/state/',
      '/api/lattice/nodes',
      '/api/lattice/p2p/status',
      '/api/lattice/sync/switch',
      '/api/lattice/sync/switch?mode=http',
    ),
    pathText,
  )
  .map(([base, rest]) => base + rest);
const json = fc.oneof(
  fc.json(),
  fc.jsonValue().map((value) => JSON.stringify({ value })),
  fc
    .array(fc.record({ key: fc.string({ unit: CODE_POINT, maxLength: 5 }), value: fc.jsonValue() }))
    .map((entries) => JSON.stringify({ entries })),
  fc.string({ unit: CODE_POINT }),
);
const body = fc.oneof(json, fc.uint8Array({ maxLength: 50 }), fc.constant(undefined));
const headers = fc.dictionary(
  fc.constantFrom(
    'If-Match',
    'If-None-Match',
    'Content-Type',
    'Origin',
    'Authorization',
    'Range',
    'Accept',
    'Content-Encoding',
    'X-Forwarded-For',
    'Cookie',
    'X-HTTP-Method-Override',
    'Idempotency-Key',
  ),
  fc.oneof(
    fc.constantFrom('*', '"v1"', 'W/"v1"', 'application/json', 'gzip', 'null'),
    fc.stringMatching(/^[!-~]{0,20}$/),
  ),
  { maxKeys: 3 },
);
const method = fc.constantFrom('GET', 'HEAD', 'PUT', 'POST', 'DELETE', 'PATCH', 'OPTIONS', 'PROPFIND');

it('never fails internally, answers every refusal with a problem, and changes nothing when it refuses', async () => {
  await fc.assert(
    fc.property(method, path, headers, body, async (verb, target, extra, content) => {
      const before = lattice.root();
      const forced = lattice.getStatus().forcedMode;
      const answer = await call(port, verb, target, { headers: extra, body: content });
      expect(expectedStatuses(verb, target)).toContain(answer.status);
      if (answer.status < 400) return;
      expect(answer.status).toBeLessThan(500);
      expect(lattice.root()).toBe(before);
      expect(lattice.getStatus().forcedMode).toBe(forced);
      expect(answer.headers['content-type']).toMatch(/^application\/problem\+json/);
      if (verb !== 'HEAD') expect(Problem.parse(JSON.parse(answer.text)).status).toBe(answer.status);
    }),
    { numRuns: volume(100, 600) },
  );
});

it('returns every accepted value exactly', async () => {
  const value = fc.jsonValue({ maxDepth: 4 });
  await fc.assert(
    fc.property(fc.string({ unit: CODE_POINT, minLength: 1, maxLength: 40 }), value, async (key, wanted) => {
      fc.pre(key.isWellFormed() && key !== '.' && key !== '..');
      const target = `/api/lattice/state/${encodeURIComponent(key)}`;
      const text = JSON.stringify(wanted);
      expect((await call(port, 'PUT', target, { body: `{"value":${text}}` })).status).toBeLessThan(300);
      const read = await call(port, 'GET', target);
      const answer = JSON.parse(read.text) as { key: string };
      expect(answer.key).toBe(key);
      expect(read.text).toContain(`"value":${text},`);
    }),
    { numRuns: volume(50, 200) },
  );
});

it('accepts every double and every safe integer as exact, and no integer that a double rounds', async () => {
  await fc.assert(
    fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (n) => isExactNumber(JSON.stringify(n))),
  );
  await fc.assert(
    fc.property(fc.maxSafeInteger(), (n) => isExactNumber(`${n}.000`) && isExactNumber(`${n}e0`)),
  );
  await fc.assert(
    fc.property(fc.bigInt(), (n) => isExactNumber(`${n}`) === (BigInt(Number(n)) === n && sameDigits(n))),
  );
});

/**
 * The statuses that the OpenAPI document promises. HEAD is answered as GET, OPTIONS with 204, another method with 405,
 * and an unknown path with 404.
 */
function expectedStatuses(verb: string, target: string): readonly number[] {
  const path = target.split('?', 1)[0] ?? '';
  const isKey = /^\/api\/lattice\/state\/[^/]+$/.test(path);
  const known = CALLS.filter((call) => call.path === path || (isKey && call.path.endsWith('{key}')));
  if (known.length === 0) return [404];
  const documented = known.find((call) => call.method === (verb === 'HEAD' ? 'get' : verb.toLowerCase()));
  // Broken encoding in a path is refused before the method is checked.
  if (documented === undefined) return isKey ? [204, 405, 400] : [204, 405];
  return listPossibleStatuses(documented);
}

/**
 * A large double is written with the fewest digits that read back as the same number. They may differ from the original
 * digits.
 */
function sameDigits(n: bigint): boolean {
  const [digits = '', exponent = '0'] = String(Number(n)).replace('-', '').split('e+');
  const [whole = '', fraction = ''] = digits.split('.');
  const written = (whole + fraction).padEnd(Number(exponent) + 1, '0');
  return written === String(n).replace('-', '');
}
