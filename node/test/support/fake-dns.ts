/**
 * Replaces the system's resolver in a node's process, which loads this file with `--import`. Every name that ends in
 * `.test` resolves to 127.0.0.1, after the number of milliseconds in the variable FAKE_DNS_DELAY_MS.
 */
import dns from 'node:dns';
import { syncBuiltinESMExports } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

const DELAY_MS = Number(process.env['FAKE_DNS_DELAY_MS'] ?? 0);

const { lookup } = dns;
const { lookup: lookupAsPromise } = dns.promises;

Object.assign(dns, {
  lookup: (host: string, ...args: unknown[]): void => {
    void replaceTestName(host).then((name) => Reflect.apply(lookup, dns, [name, ...args]));
  },
});
Object.assign(dns.promises, {
  lookup: async (host: string, options: dns.LookupOptions) =>
    lookupAsPromise(await replaceTestName(host), options),
});
syncBuiltinESMExports();

async function replaceTestName(host: string): Promise<string> {
  if (!host.endsWith('.test')) return host;
  await sleep(DELAY_MS);
  return '127.0.0.1';
}
