/** A real RFC 3161 authority for one test: `openssl ts` behind an HTTP server on loopback. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { buffer } from 'node:stream/consumers';
import { newDirectory } from './directory.ts';

export interface TimeStampAuthority {
  readonly url: string;
  /** holds `tsa.pem`, which signs the stamps, and `ca.pem`, which issued it; each with its `.key` */
  readonly directory: string;
  /** runs openssl in that directory */
  readonly openssl: (line: string) => Buffer;
  readonly close: () => void;
}

const KEYS = { ec: 'ec -pkeyopt ec_paramgen_curve:prime256v1', rsa: 'rsa:2048' } as const;

/** At `/again`, it repeats its last answer. At `/endless`, it sends more than any stamp takes. */
export async function startTimeStampAuthority(
  key: keyof typeof KEYS = 'ec',
  digest = 'sha256',
): Promise<TimeStampAuthority> {
  const directory = newDirectory();
  const write = (name: string, content: string | Buffer): void =>
    writeFileSync(path.join(directory, name), content);
  const openssl = (line: string): Buffer =>
    execFileSync('openssl', line.split(' '), { cwd: directory, stdio: ['ignore', 'pipe', 'pipe'] });
  openssl(`req -x509 -newkey ${KEYS.ec} -nodes -keyout ca.key -out ca.pem -days 2 -subj /CN=test-ca`);
  openssl(`req -newkey ${KEYS[key]} -nodes -keyout tsa.key -out tsa.csr -subj /CN=test-tsa`);
  write('usage', 'extendedKeyUsage=critical,timeStamping\n');
  openssl(
    'x509 -req -in tsa.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 2 -extfile usage -out tsa.pem',
  );
  write('serial', '01\n');
  const settings = ['serial=serial', `signer_digest=${digest}`, 'default_policy=1.2.3.4', 'digests=sha256'];
  write('tsa.cnf', ['[tsa]', 'default_tsa=own', '[own]', ...settings, ''].join('\n'));
  let last: Buffer = Buffer.alloc(0);
  const server = createServer((request, response) => {
    void buffer(request).then((query) => {
      write('query', query);
      if (request.url === '/')
        last = openssl('ts -reply -config tsa.cnf -queryfile query -signer tsa.pem -inkey tsa.key');
      // On a slow machine, a kept connection could time out just as the next query takes it.
      response.writeHead(200, { 'content-type': 'application/timestamp-reply', connection: 'close' });
      response.end(request.url === '/endless' ? Buffer.alloc(1_000_000) : last);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  return { url, directory, openssl, close: () => server.close().closeAllConnections() };
}
