import { Secrets } from './secrets.ts';

it.each([
  [{}, 'redis://:p@ss@db:6379/0', 'redis://:[redacted]@db:6379/0'],
  [{}, '{"Authorization":"Basic YTpi"}', '{"Authorization":"Basic [redacted]"}'],
  [{}, 'GET /?access_token=abc&x=1', 'GET /?access_token=[redacted]&x=1'],
  [{ DB_URL: 'pg://a:hunter2@db' }, 'hunter2 or aHVudGVyMg==', '[redacted] or [redacted]'],
  [{ command: ['redis-server', '--requirepass', 'hunter2'] }, 'AUTH hunter2', 'AUTH [redacted]'],
  [{ API_KEY: '0123456789abcdef' }, 'cut: 012345678 …', 'cut: [redacted] …'],
  [{ DB_PASS: 'ab$$cd' }, 'not ab$cd', 'not [redacted]'],
  [
    { ALLOW_EMPTY_PASSWORD: 'true', TOKEN_TTL: '3600' },
    'true 3600 http://db:80/a@b',
    'true 3600 http://db:80/a@b',
  ],
])('with %j, shows %s as %s', (settings, text, shown) => {
  const secrets = new Secrets();
  secrets.registerFromSettings(settings);
  expect(secrets.redact(text)).toBe(shown);
});

it('keeps the values of the lab, and the differences between other values', () => {
  const secrets = new Secrets();
  secrets.registerFromSettings({ password: '1234', token: '5678' });
  const shown = ['v1234', '1234', '5678', '1234'].map((value) => secrets.getAlias(value));
  expect(shown).toEqual(['v1234', '[redacted] 1', '[redacted] 2', '[redacted] 1']);
});

it.each([
  ['postgres', 'SIGKILL to postgres-1: postgresql ends', 'SIGKILL to postgres-1: postgresql ends'],
  ['postgres', 'pg://shop:postgres@postgres-1', 'pg://shop:[redacted]@postgres-1'],
  ['gres', 'postgres-1 ended', 'postgres-1 ended'],
  ['postgres123', 'postgres-1 refused postgres123', 'postgres-1 refused [redacted]'],
])('never hides the name of a node, though the password is %s: %s', (password, text, shown) => {
  const secrets = new Secrets(['postgres-1']);
  secrets.registerFromSettings({ password });
  expect(secrets.redact(text)).toBe(shown);
});

it('hides a secret in a key, and one that JSON has escaped', () => {
  const secrets = new Secrets();
  secrets.registerFromSettings({ password: 'hunter"2sekret' });
  expect(secrets.redactJsonAndKeys({ 'hunter"2sekret': 1 })).toBe('{"[redacted]":1}');
  expect(secrets.redactJsonAndKeys({ body: JSON.stringify('hunter"2sekret') })).toEqual({
    body: '"[redacted]"',
  });
});

it.each([
  ['q81ZrT0pLm4X', 'sent q81ZrT0pLm4X', 'sent [redacted]'],
  [{ jar: ['sid=8f3a9c0d2b7e4f61; Path=/'] }, 'sid=8f3a9c0d2b7e4f61; Path=/', 'sid=[redacted]; Path=/'],
  ['Xk39fjq2Lp', 'GET sess:Xk39fjq2Lp', 'GET sess:[redacted]'],
  [{ user: { session: 'qwertzuiop' } }, 'sent qwertzuiop', 'sent [redacted]'],
  [{ token: 'hunter' }, 'sent hunter', 'sent [redacted]'],
  [{ role: 'administrator', home: 'http://127.0.0.1:80/' }, 'administrator at http://127.0.0.1:80/', null],
])('hides the tokens in %j, and nothing else', (json, text, shown) => {
  const secrets = new Secrets();
  secrets.registerTokens(json);
  expect(secrets.redact(text)).toBe(shown ?? text);
});
