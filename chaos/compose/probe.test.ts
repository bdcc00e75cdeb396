/** Probes over TLS. ../workloads/adapter/clients.slow.test.ts has the plain ones. */
import { once } from 'node:events';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import tls from 'node:tls';
import { throwAwayCa } from '../test/support/throw-away-ca.ts';
import type { AdapterNode } from '../workloads/adapter/adapter-types.ts';
import { sendProbe, Probe } from './probe.ts';

const ca = throwAwayCa(['DNS:shop.example']);
const server = https.createServer(ca.server, (_request, response) => response.end('tea'));
const trusted = tls.getCACertificates();
const SHOP = { http: 'GET /', tls: true, headers: { Host: 'shop.example' } };

beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
afterEach(() => tls.setDefaultCACertificates(trusted));
afterAll(() => {
  server.close();
});

it.each([
  [{ http: 'GET /' }, '200 tea'],
  [{ tcp: 'GET / HTTP/1.0\r\n\r\n' }, 'tea'],
  [{ connect: true }, 'open'],
])('accepts any certificate with insecure: %j', async (probe, answer) => {
  expect(await asked({ ...probe, tls: 'insecure' })).toContain(answer);
});

it('refuses a certificate of an unknown authority', async () => {
  await expect(asked(SHOP)).rejects.toThrow('certificate');
});

it('checks the certificate against the header Host', async () => {
  tls.setDefaultCACertificates([ca.pem]);
  expect(await asked(SHOP)).toBe('200 tea');
  await expect(asked({ ...SHOP, headers: {} })).rejects.toThrow("localhost. is not in the cert's altnames");
});

function asked(probe: object): Promise<string> {
  const endpoint = () => ({ host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  return sendProbe(
    { name: 'web', endpoint } as AdapterNode,
    Probe.parse(probe),
    {},
    new AbortController().signal,
  );
}
