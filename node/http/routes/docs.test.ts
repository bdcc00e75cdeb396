/** The description of the API: complete for programs, readable for people, and whole without a network. */
import * as z from 'zod';
import { apiServer } from '../../../test/support/api-server.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { call, type Answer } from '../../test/support/http-client.ts';
import { HttpProblem, PROBLEM_SLUGS } from '../../errors.ts';
import { CALLS } from '../openapi/calls.ts';
import { EXAMPLES } from '../openapi/examples.ts';
import type { HttpServer } from '../server/server.ts';

describe('each call', () => {
  it('has an id of its own', () => {
    expect(new Set(CALLS.map(({ id }) => id)).size).toBe(CALLS.length);
    const ids = CALLS.map(({ id }) => id);
    expect(Object.keys(EXAMPLES).filter((id) => !ids.includes(id))).toEqual([]);
  });

  it.each(CALLS.filter(({ id }) => id in EXAMPLES).map((one) => [one.id, one] as const))(
    '%s has examples that its schemas accept',
    (id, { body, responses }) => {
      const example = EXAMPLES[id];
      if (example?.body !== undefined) expect(body?.parse(example.body)).toEqual(example.body);
      const [answer] = Object.values(responses).filter((one) => one instanceof z.ZodType);
      expect(answer?.parse(example?.response)).toEqual(example?.response);
    },
  );
});

describe('the pages', () => {
  let server: HttpServer;
  let get: (path: string, language?: string) => Promise<Answer>;
  beforeAll(async () => {
    server = apiServer({ api: new FakeLattice() }, { apiToken: 'secret', readsNeedToken: true });
    const port = await server.listen();
    get = (path, language = 'en') => call(port, 'GET', path, { headers: { 'Accept-Language': language } });
  });
  afterAll(() => server.close());

  it('show the API to everybody, with files from the node alone', async () => {
    const { status, text, headers } = await get('/docs');
    expect(status).toBe(200);
    const paths = Array.from(text.matchAll(/(?:src|href)="([^"]*)"/g), ([, path = '']) => path);
    const files = await Promise.all(paths.map((path) => get(path)));
    expect(files.map((file) => `${file.status} ${file.headers['content-type']}`)).toEqual([
      '200 text/css; charset=utf-8',
      '200 application/json; charset=utf-8',
      '200 text/javascript; charset=utf-8',
    ]);
    expect(headers['content-security-policy']).toMatch(/^default-src 'none'; script-src 'self' 'sha256-/);
  });

  it.each(PROBLEM_SLUGS)('explain the problem %s in both languages', async (slug) => {
    const { type } = new HttpProblem(slug, '').toResponseBody();
    const path = `/problems/${type.split(':').at(-1)}`;
    const english = await get(path);
    const portuguese = await get(path, 'pt-BR,pt;q=0.9,en;q=0.1');
    expect([english.status, portuguese.status]).toEqual([200, 200]);
    expect(english.text).toContain(type);
    expect(portuguese.text).toContain('<html lang="pt-BR">');
    expect(portuguese.text).not.toBe(english.text);
  });

  it('list all problems', async () => {
    const { text } = await get('/problems', 'pt');
    for (const slug of PROBLEM_SLUGS) expect(text).toContain(`<code>${slug}</code>`);
  });
});
