import { CLUSTER_KEY } from '../../test/support/cluster-keys.ts';
import { throwAwayCa, type ThrowAwayCa } from '../../chaos/test/support/throw-away-ca.ts';
import { inspectConfig } from './config.ts';
import { OWNER_ONLY_EXPOSURE, type FileExposure } from './exposure.ts';
import { needs, OPENSSL } from '../../chaos/test/support/requirements.ts';

const CERT = { AETHEL_TLS_CERT_FILE: 'cert' };
const KEY = { AETHEL_TLS_KEY_FILE: 'key' };

needs(OPENSSL).describe('the files of TLS', () => {
  let [ca, other]: (ThrowAwayCa | null)[] = [null, null];
  beforeAll(() => {
    [ca, other] = [throwAwayCa(['IP:127.0.0.1']), throwAwayCa(['IP:127.0.0.1'])];
  });
  afterAll(() => {
    ca?.end();
    other?.end();
  });

  it.each([
    [{ ...CERT, ...KEY }, null],
    [{ ...CERT, ...KEY, AETHEL_TLS_CLIENT_CA_FILE: 'ca' }, null],
    [CERT, 'AETHEL_TLS_KEY_FILE: is missing'],
    [KEY, 'AETHEL_TLS_CERT_FILE: is missing'],
    [{ AETHEL_TLS_CLIENT_CA_FILE: 'ca' }, 'AETHEL_TLS_CLIENT_CA_FILE: needs AETHEL_TLS_CERT_FILE'],
    [{ ...CERT, AETHEL_TLS_KEY_FILE: 'other' }, 'AETHEL_TLS_KEY_FILE: is not the key of the certificate'],
    [{ ...KEY, AETHEL_TLS_CERT_FILE: 'key' }, 'AETHEL_TLS_CERT_FILE: key is not a certificate in PEM'],
    [{ ...CERT, AETHEL_TLS_KEY_FILE: 'cert' }, 'AETHEL_TLS_KEY_FILE: cert is not a private key in PEM'],
    [{ ...CERT, AETHEL_TLS_KEY_FILE: 'none' }, 'AETHEL_TLS_KEY_FILE: the file cannot be read (ENOENT)'],
  ])('%j: %s', (env, problem) => {
    const { problems } = inspect(env);
    const texts = problems.map((one) => `${one.name}: ${one.problem}`);
    expect(texts).toEqual(problem === null ? [] : [expect.stringContaining(problem)]);
  });

  it('must not be a key that others can change, and a certificate that ends soon gets a warning', () => {
    expect(inspect({ ...CERT, ...KEY }, { level: 'writable', mode: '666' }).problems).toHaveLength(1);
    const { warnings } = inspect({ ...CERT, ...KEY });
    expect(warnings.map(({ problem }) => problem)).toEqual([
      expect.stringMatching(/CN=member expires in \d days$/),
    ]);
  });

  function inspect(env: Readonly<Record<string, string>>, exposure: FileExposure = OWNER_ONLY_EXPOSURE) {
    const files: Readonly<Record<string, string | undefined>> = {
      cert: ca?.server.cert,
      key: ca?.server.key,
      ca: ca?.pem,
      other: other?.server.key,
    };
    const read = (path: string): Uint8Array => {
      const text = files[path];
      if (text === undefined) throw Object.assign(new Error('missing'), { code: 'ENOENT' });
      return Buffer.from(text);
    };
    return inspectConfig({ AETHEL_CLUSTER_KEY: CLUSTER_KEY, ...env }, { read, getExposure: () => exposure });
  }
});
