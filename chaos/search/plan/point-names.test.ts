import { toWildcardSource } from '../../core/util/wildcard.ts';
import { matchesPointPattern, resolvePointName } from './point-names.ts';

it.each([
  ['api → pay: POST /lancar', 'api → pay: POST /••••••', true],
  ['api → pay: POST /••••••', 'api → pay: POST /••••••', true],
  ['*POST /v1/lancar/*', 'api → pay: POST /v1/••••••/*', true],
  ['api → mail: MAIL FROM info', 'api → mail: MAIL FROM ••••', true],
  ['api → db: evalsha 9f86d0 jobs', 'api → db: evalsha •••••• jobs', true],
  ['db: write /data/lojinha.db', 'db: write /data/*.db', true],
  // The tag `so` excludes `quorate`.
  ['api → pay: POST /zymurgy', 'api → pay: POST /•••••••#so', true],
  ['api → pay: POST /•••••••', 'api → pay: POST /•••••••#so', true],
  ['api → pay: POST /•••••••#so', 'api → pay: POST /•••••••#so', true],
  ['api → pay: POST /quorate*', 'api → pay: POST /•••••••#so', false],
  ['api → pay: POST /•••••••#an', 'api → pay: POST /•••••••#so', false],
  ['api → pay: POST /orders', 'api → pay: POST /••••••', false],
  ['api → pay: POST /••••••', 'api → pay: POST /orders', false],
  ['api → pay: POST /lan*', 'api → pay: POST /••••••', false],
  ['api → pay: GET /users/me', 'api → pay: GET /users/*', false],
  ['api → db: INSERT INTO lojas', 'api → db: INSERT INTO notas', false],
])('compares the entry %s with the point %s: %s', (pattern, name, isMatch) => {
  expect(matchesPointPattern(pattern, { name })).toBe(isMatch);
});

it('finds the point of an unreached name that is spelt out, and takes its * literally', () => {
  const points = [{ name: 'api → pay: GET /orders' }, { name: 'api → pay: GET /••••••' }];

  expect(resolvePointName('api → pay: GET /lancar', points)).toBe('api → pay: GET /••••••');
  expect(resolvePointName('api → pay: GET /*', points)).toBe('api → pay: GET /*');
});

it('lets a masked route select the requests with a segment of that length', () => {
  const pattern = new RegExp(`^${toWildcardSource('POST /hooks/••••', String.raw`\S*`)}$`);
  const routes = ['POST /hooks/abcd', 'POST /hooks/abcde', 'POST /hooks/a/cd'];

  expect(routes.filter((route) => pattern.test(route))).toEqual(['POST /hooks/abcd']);
});
