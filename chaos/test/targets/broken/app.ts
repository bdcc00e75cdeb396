/** A small store with a bank and a home page. It is sound, unless the variable DEFECT names one of its defects. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';

type Answer = readonly [status: number, body?: string];

const LOG = '/tmp/log';
const has = (defect: string): boolean => process.env['DEFECT'] === defect;
const isRestarted = existsSync(LOG);
const values = new Map<string, string>();
const balances: Record<string, number> = {};

appendFileSync(LOG, '');
for (const [, key = '', value = ''] of readFileSync(LOG, 'utf8').matchAll(/(.+) (.+)/g))
  if (!has('undoes-updates') || !values.has(key)) values.set(key, has('destroys-values') ? 'garbage' : value);

const ROUTES: Readonly<Record<string, (...parts: string[]) => Answer | Promise<Answer>>> = {
  home: () => {
    if (!isRestarted) return [200];
    if (has('loses-site')) return [404];
    return [has('never-back') || (has('relapses') && process.uptime() > 4) ? 500 : 200];
  },
  get: (key) => (values.has(key) ? [200, values.get(key) ?? ''] : [404]),
  list: () => [200, JSON.stringify([...values.keys()])],
  set,
  cas: async (key, value, from) => {
    if (has('never-swaps')) return [500];
    if (has('always-mismatch') || (values.get(key) !== from && !has('never-compares'))) return [409];
    if (has('racy-swap')) await delay(20);
    return set(key, value);
  },
  balances: () => [200, JSON.stringify(balances)],
  move: async (from, to) => {
    balances[from] = (balances[from] ?? 0) - 1;
    if (has('half-transfers')) await delay(20);
    balances[to] = (balances[to] ?? 0) + 1;
    return [200];
  },
};

createServer(({ url = '' }, response) => {
  const [, route = '', ...parts] = url.split('/');
  void Promise.resolve<Answer>(ROUTES[route]?.(...parts) ?? [400]).then(([status, body]) =>
    response.writeHead(status).end(body),
  );
}).listen(8080);

function set(key: string, value: string): Answer {
  if (isRestarted && has('comes-back-read-only')) return [503];
  appendFileSync(LOG, `${key} ${value}\n`);
  values.set(key, value);
  return [200];
}
