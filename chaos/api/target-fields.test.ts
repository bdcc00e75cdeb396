import { mergeTargetFields } from './target-fields.ts';
import { Lab } from './index.ts';

const FIRST = {
  services: { web: { ports: { http: 80 } }, db: {} },
  clients: { port: 'http' },
  env: { A: '1', B: '1' },
  claims: { recovery: '10s' },
  steady: { http: 'GET /orders', ok: '^200' },
} as const;

it('keeps what a second use does not name', () => {
  const second = { services: { web: { replicas: 2 } }, env: { B: '2' }, steady: { http: 'GET /' } };
  expect(mergeTargetFields(FIRST, second)).toEqual({
    ...FIRST,
    services: { web: { ports: { http: 80 }, replicas: 2 }, db: {} },
    env: { A: '1', B: '2' },
    steady: { http: 'GET /' },
  });
});

it('lets an adapter replace the steady probe', () => {
  const adapter = { read: { http: 'GET /', value: '(.+)', missing: '^404' }, write: { http: 'PUT /' } };
  expect(mergeTargetFields(FIRST, { adapter })).toEqual({ ...FIRST, steady: undefined, adapter });
});

it('refuses fields together with a plug-in', () => {
  expect(() => Lab.compose('compose.yml').use(FIRST).use({ plugin: 'file:///a.ts' })).toThrow(TypeError);
});

it('lets no second check replace the first', () => {
  const builder = Lab.compose('compose.yml').check('stock', () => false);
  expect(() => builder.check('stock', () => true)).toThrow('stock is already used by one of the checks');
});
