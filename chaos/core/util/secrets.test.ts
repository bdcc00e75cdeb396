import * as fc from 'fast-check';
import { Secrets } from './secrets.ts';

function redact(values: unknown, text: string, publicNames: readonly string[] = []): string {
  const secrets = new Secrets(publicNames);
  secrets.register(values);
  return secrets.redact(text);
}

it('hides a value whatever its name is', async () => {
  const value = fc.stringMatching(/^[a-zA-Z]{3}[qxz]{3}[a-zA-Z0-9+_-]{0,30}$/);
  await fc.assert(
    fc.asyncProperty(fc.stringMatching(/^[A-Z_]{1,20}$/), value, async (name, secret) => {
      expect(redact({ [name]: secret }, `sent <${secret}>`)).toBe('sent <[redacted]>');
    }),
    { seed: 1 },
  );
});

it.each([
  [{}, 'redis://:p@ss@db:6379/0', 'redis://:[redacted]@db:6379/0'],
  [{}, 'GET /?a=abcdefgh&x=1', 'GET /?a=[redacted]&x=1'],
  [{}, '{"Authorization":"Basic YTpi"}', '{"Authorization":"[redacted]"}'],
  [{}, 'Cookie: a=b; c=d\nHost: db', 'Cookie: [redacted]\nHost: db'],
  [{}, 'Bearer 0123456789abcdef', 'Bearer [redacted]'],
  [{ DB: 'pg://a:hunter2@db' }, 'hunter2 or aHVudGVyMg==', '[redacted] or [redacted]'],
  [{ DB: 'pg://a:p%40ss%21@db' }, 'not p@ss!', 'not [redacted]'],
  [{ DSN: 'https://qwertzuiop@sentry/1' }, 'https://qwertzuiop@sentry/1', 'https://[redacted]@[redacted]/1'],
  [{ HOOK: 'http://chat/hooks/qwertzuiop' }, 'POST /hooks/qwertzuiop', 'POST /hooks/[redacted]'],
  [{ A: '0123456789abcdef' }, 'cut: 012345678 …', 'cut: [redacted] …'],
  [{ A: 'ab$$cd' }, 'not ab$cd', 'not [redacted]'],
  [{ A: 'blue order store' }, 'an order, blue order store', 'an order, [redacted]'],
  [{ A: '{"private_key":"qwertzuiop"}' }, 'private_key qwertzuiop', 'private_key [redacted]'],
  [{ A: '-----BEGIN-----\nMIIEvQIBADAN\nBgkqhkiG9w0B\n' }, 'line BgkqhkiG9w0B', 'line [redacted]'],
  [{ A: '/app/qwertz@example.org' }, 'to qwertz@example.org', 'to [redacted]@example.org'],
  [{ A: '12345678909' }, 'tax number 12345678909', 'tax number [redacted]'],
  [{ jar: ['sid=8f3a9c0d2b7e4f61; Path=/'] }, 'got 8f3a9c0d2b7e4f61', 'got [redacted]'],
])('with %j, hides what is private in %s', (values, text, shown) => {
  expect(redact(values, text)).toBe(shown);
});

it.each([
  ['true', 'allowed: true'],
  ['8080', 'listening on 8080'],
  ['production', 'starting in production'],
  ['0.0.0.0', 'bound to 0.0.0.0'],
  ['server.js', 'at /app/server.js:12'],
  ['/usr/lib/node_modules/.bin:/bin', 'at /app/node_modules/pg/client.js'],
  ['http://payments:8080/v1/charges', 'http://payments:8080/v1/charges is down'],
  ['Fix the error when a connection is refused', 'the error: connection refused'],
  ['connectivity-7', 'lost the connection'],
])('keeps a log readable although the environment has %s', (value, text) => {
  expect(redact({ A: value }, text)).toBe(text);
});

it('hides the values of a command, but not its programs', () => {
  const secrets = new Secrets();
  secrets.registerCommand(['sh', '-c', 'PW=hunter1 lojad --anything hunter2 --other=hunter3 loja.conf']);
  expect(secrets.redact('lojad loja.conf hunter1 hunter2 hunter3')).toBe(
    'lojad loja.conf [redacted] [redacted] [redacted]',
  );
});

it('keeps different values apart', () => {
  const secrets = new Secrets();
  secrets.register(['v123456', 'hunter1', 'hunter2']);
  const shown = ['v123456', 'hunter1', 'hunter2', 'hunter1'].map((value) => secrets.getAlias(value));
  expect(shown).toEqual(['v123456', '[redacted] 1', '[redacted] 2', '[redacted] 1']);
});

it.each([
  ['lojinha', 'lojinha-1 is down', 'lojinha-1 is down'],
  ['lojinha', 'pg://shop:lojinha@lojinha-1', 'pg://shop:[redacted]@lojinha-1'],
  ['lojinha-123', 'lojinha-1 refused lojinha-123', 'lojinha-1 refused [redacted]'],
])('does not reveal the password %s by hiding the name of a node', (password, text, shown) => {
  expect(redact({ password }, text, ['lojinha-1'])).toBe(shown);
});

it('hides a secret in a key, and one that JSON has escaped', () => {
  const secrets = new Secrets();
  secrets.register('hunter"2sekret');
  expect(secrets.redactJsonAndKeys({ 'hunter"2sekret': 1 })).toBe('{"[redacted]":1}');
  expect(secrets.redactJsonAndKeys({ body: JSON.stringify('hunter"2sekret') })).toEqual({
    body: '"[redacted]"',
  });
});

it('keeps the shape of a request', () => {
  const secrets = new Secrets();
  secrets.register(['qwertz12', 'asdfghjk']);
  expect(secrets.disguise('SET qwertz12 1')).toBe('SET xxxxxx00 1');
  expect(secrets.maskInRoute('POST /hooks/asdfghjk/events')).toBe('POST /hooks/••••••••/events');
});
