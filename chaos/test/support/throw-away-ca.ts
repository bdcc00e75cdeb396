/**
 * A certificate authority for one test, and a server certificate signed by it. openssl makes both, because node:crypto
 * cannot.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from './directory.ts';

export interface ThrowAwayCa {
  /** path of the CA certificate, for NODE_EXTRA_CA_CERTS */
  readonly file: string;
  readonly pem: string;
  /** for a server with any of the names */
  readonly server: { readonly key: string; readonly cert: string };
  readonly end: () => void;
}

/** @param names in the notation of certificates: `DNS:member.test`, `IP:127.0.0.1` */
export function throwAwayCa(names: readonly string[], days = 2): ThrowAwayCa {
  const dir = newDirectory();
  const at = (name: string): string => join(dir, name);
  const openssl = (line: string): void => {
    execFileSync('openssl', line.split(' '), { cwd: dir, stdio: 'ignore' });
  };
  const newKey = '-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes';
  openssl(`req -x509 ${newKey} -keyout ca.key -out ca.pem -days ${days} -subj /CN=test-ca`);
  openssl(`req ${newKey} -keyout server.key -out server.csr -subj /CN=member`);
  writeFileSync(at('names'), `subjectAltName=${names.join(',')}\n`);
  openssl(
    `x509 -req -in server.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days ${days} -extfile names -out server.pem`,
  );
  const read = (name: string): string => readFileSync(at(name), 'utf8');
  return {
    file: at('ca.pem'),
    pem: read('ca.pem'),
    server: { key: read('server.key'), cert: read('server.pem') },
    end: () => rmSync(dir, { recursive: true, force: true }),
  };
}
