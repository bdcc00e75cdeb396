import * as fc from 'fast-check';
import { CODE_POINT } from '../../sim/code-point.ts';
import { CLUSTER_KEY as KEY, OTHER_CLUSTER_KEY } from '../../test/support/cluster-keys.ts';
import { inspectConfig, loadConfig } from './config.ts';
import { createConfigReport } from './config-report.ts';
import { ConfigError, formatConfigProblem } from '../errors.ts';
import { resolveClientLimits } from '../http/admission/limits.ts';
import type { Config, ConfigInspection } from './config.ts';
import { OWNER_ONLY_EXPOSURE, type FileExposure, type ConfigFileSystem } from './exposure.ts';
import type { Env } from '../system/env.ts';
import { volume } from '../../chaos/test/support/volume.ts';

const PEER = '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN';

describe('defaults', () => {
  it('need only the cluster key', () => {
    const config = load({});
    expect(config).toMatchObject({
      http: { host: '127.0.0.1', port: 8000 },
      p2p: {
        enabled: true,
        listen: ['/ip4/0.0.0.0/tcp/9000'],
        topic: 'aethel/lattice/v1',
        bootstrap: [],
        startTimeoutMs: 5000,
      },
      acceptedKey: null,
      clusterName: null,
      latticeNodes: [],
      discoveryDns: null,
      stateDir: './.aethel/state',
      stateSlots: null,
      clusterKeyFile: null,
      api: { token: null, insecure: false },
      heartbeatIntervalMs: 250,
      suspicionMs: 1000,
      httpPollIntervalMs: 10_000,
      proxies: { http: null, https: null, exempt: [] },
      log: { level: 'info', format: 'pretty', file: null, maxFileBytes: 104_857_600 },
      envFile: null,
      warnings: [],
    });
    expect(Buffer.from(config.clusterKey).toString('hex')).toBe(KEY);
  });

  it('are frozen at every level', () => {
    const config = load({ AETHEL_P2P_BOOTSTRAP: '/dns4/node/tcp/9000' });
    for (const part of [config, config.http, config.p2p, config.p2p.bootstrap, config.api, config.log]) {
      expect(Object.isFrozen(part)).toBe(true);
    }
  });

  it('derive 32 bytes from any cluster key, always the same ones', () => {
    const key = (text: string): string =>
      Buffer.from(load({ AETHEL_CLUSTER_KEY: text }).clusterKey).toString('hex');
    expect(key('correct horse battery')).toHaveLength(64);
    expect(key('correct horse battery')).toBe(key(' correct horse battery\n'));
    expect(key('correct horse battery')).not.toBe(key('correct horse batterz'));
    expect(key(KEY.toUpperCase())).toBe(KEY);
  });
});

describe('valid values', () => {
  it.each<[string, Env, (config: Config) => unknown, unknown]>([
    [
      'lists separated by commas or whitespace, without duplicates',
      { AETHEL_LATTICE_NODES: 'http://a:1, https://B:2/\n http://a:1 ,' },
      (c) => c.latticeNodes,
      ['http://a:1', 'https://b:2'],
    ],
    [
      'an IPv6 URL',
      { AETHEL_LATTICE_NODES: 'http://[::1]:8000' },
      (c) => c.latticeNodes,
      ['http://[::1]:8000'],
    ],
    [
      'a multiaddr with a peer id',
      { AETHEL_P2P_BOOTSTRAP: `/ip6/::1/tcp/9000/p2p/${PEER}` },
      (c) => c.p2p.bootstrap,
      [`/ip6/::1/tcp/9000/p2p/${PEER}`],
    ],
    [
      'a compose name',
      { AETHEL_P2P_BOOTSTRAP: '/dns/my_app-node-1/tcp/9000' },
      (c) => c.p2p.bootstrap,
      ['/dns/my_app-node-1/tcp/9000'],
    ],
    [
      'DNS names with a final dot, as equal to those without',
      {
        AETHEL_LATTICE_NODES: 'http://node.example.:8000 http://node.example:8000',
        AETHEL_P2P_BOOTSTRAP: `/dns4/node.example./tcp/9000/p2p/${PEER} /dns/node./tcp/1`,
        AETHEL_DISCOVERY_DNS: 'node.default.svc.cluster.local.',
        AETHEL_HTTP_HOST: 'localhost.',
      },
      (c) => [c.latticeNodes, c.p2p.bootstrap, c.discoveryDns, c.http.host],
      [
        ['http://node.example:8000'],
        [`/dns4/node.example/tcp/9000/p2p/${PEER}`, '/dns/node/tcp/1'],
        'node.default.svc.cluster.local.',
        'localhost',
      ],
    ],
    ['the longest name of a pod', { AETHEL_NODE_NAME: 'x'.repeat(253) }, (c) => c.nodeName.length, 253],
    [
      'any free port',
      { AETHEL_HTTP_PORT: '0', AETHEL_P2P_LISTEN: '/ip4/127.0.0.1/tcp/0' },
      (c) => [c.http.port, c.p2p.listen],
      [0, ['/ip4/127.0.0.1/tcp/0']],
    ],
    [
      'other words for true and false',
      { AETHEL_P2P_ENABLED: 'Off', AETHEL_API_INSECURE: '1' },
      (c) => [c.p2p.enabled, c.api.insecure],
      [false, true],
    ],
    [
      'an empty variable as a missing one',
      { AETHEL_LOG_FILE: '', AETHEL_LOG_LEVEL: ' ' },
      (c) => [c.log.file, c.log.level],
      [null, 'info'],
    ],
    [
      'proxies under either name, with a password and without a scheme',
      {
        https_proxy: 'http://u:p@proxy:3128',
        HTTPS_PROXY: 'http://other',
        HTTP_PROXY: 'proxy:3128',
        no_proxy: '',
        AETHEL_LATTICE_NODES: 'http://a https://a',
      },
      (c) => c.proxies,
      { http: 'http://proxy:3128/', https: 'http://u:p@proxy:3128/', exempt: [] },
    ],
    [
      'hosts that are reached without a proxy',
      { NO_PROXY: 'localhost, .example.org,10.0.0.0/8 192.0.2.1-192.0.2.9,[::1]:80,*' },
      (c) => c.proxies.exempt,
      ['localhost', '.example.org', '10.0.0.0/8', '192.0.2.1-192.0.2.9', '[::1]:80', '*'],
    ],
    ['the names of the lab', { AETHEL_LAB_REDIRECT: '{}', AETHEL_BASE_IMAGE: 'x' }, (c) => c.http.port, 8000],
    ["other programs' variables", { PATH: '/bin', __proto__x: '1' }, (c) => c.http.port, 8000],
  ])('accepts %s', (_name, env, read, wanted) => {
    expect(read(load(env))).toEqual(wanted);
  });
});

describe('invalid values', () => {
  it.each([
    ['AETHEL_NODE_NAME', 'a b'],
    ['AETHEL_NODE_NAME', 'x'.repeat(254)],
    ['AETHEL_ZONE', 'a"b'],
    ['AETHEL_ZONE', 'a-'],
    ['AETHEL_ZONE', 'x'.repeat(64)],
    ['AETHEL_HTTP_HOST', 'http://x'],
    ['AETHEL_HTTP_HOST', '256.1.1.1'],
    ['AETHEL_HTTP_PORT', '65536'],
    ['AETHEL_HTTP_PORT', '-1'],
    ['AETHEL_HTTP_PORT', '80.5'],
    ['AETHEL_HTTP_PORT', '0x50'],
    ['AETHEL_HTTP_PORT', 'http'],
    ['AETHEL_P2P_ENABLED', 'perhaps'],
    ['AETHEL_P2P_LISTEN', '0.0.0.0:9000'],
    ['AETHEL_P2P_LISTEN', '/ip4/0.0.0.0/udp/9000'],
    ['AETHEL_P2P_LISTEN', '/dns4/node/tcp/9000'],
    ['AETHEL_P2P_LISTEN', '/ip4/0.0.0.0/tcp/65536'],
    ['AETHEL_P2P_LISTEN', '/ip4/0.0.0.0/tcp/9000/ws'],
    ['AETHEL_P2P_LISTEN', `/ip4/0.0.0.0/tcp/9000/p2p/${PEER}`],
    ['AETHEL_P2P_TOPIC', 'a topic'],
    ['AETHEL_P2P_TOPIC', 't'.repeat(129)],
    ['AETHEL_P2P_BOOTSTRAP', '/ip4/10.0.0.1/tcp/0'],
    ['AETHEL_P2P_BOOTSTRAP', '/ip4/10.0.0/tcp/9000'],
    ['AETHEL_P2P_BOOTSTRAP', '/ip6/fe80::1%eth0/tcp/9000'],
    ['AETHEL_P2P_BOOTSTRAP', '/ip4/10.0.0.1/tcp/9000/p2p'],
    ['AETHEL_P2P_BOOTSTRAP', '/ip4/10.0.0.1/tcp/9000/p2p/QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N'],
    ['AETHEL_P2P_BOOTSTRAP', '/ip4/10.0.0.1/tcp/9000 nonsense'],
    ['AETHEL_P2P_START_TIMEOUT_MS', '1'],
    ['AETHEL_LATTICE_NODES', 'node:8000'],
    ['AETHEL_LATTICE_NODES', 'ftp://node'],
    ['AETHEL_LATTICE_NODES', 'http://node/path?query'],
    ['AETHEL_LATTICE_NODES', 'http://node/?q'],
    ['AETHEL_LATTICE_NODES', 'http://user:pw@node'],
    ['AETHEL_LATTICE_NODES', 'http://'],
    ['AETHEL_LATTICE_NODES', Array.from({ length: 257 }, (_, i) => `http://n${i}`).join(',')],
    ['AETHEL_DISCOVERY_DNS', 'node:8000'],
    ['AETHEL_DISCOVERY_DNS', '10.0.0.1'],
    ['AETHEL_DISCOVERY_DNS', 'a..b'],
    ['AETHEL_DISCOVERY_DNS', 'a..'],
    ['AETHEL_DISCOVERY_DNS', '.'],
    ['AETHEL_LATTICE_NODES', 'http://.'],
    ['AETHEL_STATE_DIR', '"/var/lib/aethel"'],
    ['AETHEL_STATE_DIR', 'a\0b'],
    ['AETHEL_STATE_SLOTS', 'a\0b'],
    ['AETHEL_API_INSECURE', 'tru'],
    ['AETHEL_API_TOKEN', 'with spaces in the middle'],
    ['AETHEL_API_TOKEN', 'short'],
    ['AETHEL_API_TOKEN', ''],
    ['AETHEL_API_TOKEN', '  '],
    ['AETHEL_API_TOKEN_FILE', ' '],
    ['AETHEL_API_TOKEN', '"vk3x9q71mzt5w2pd"'],
    ['AETHEL_CLUSTER_KEY', ''],
    ['AETHEL_CLUSTER_KEY', `${'x'.repeat(16)}\ufffd`],
    ['AETHEL_HEARTBEAT_INTERVAL_MS', '500'],
    ['AETHEL_HEARTBEAT_INTERVAL_MS', '1e2'],
    ['AETHEL_SUSPICION_MS', '0'],
    ['AETHEL_MEMORY_MAX', '1000'],
    ['AETHEL_STORE_BYTES_MAX', '1GB'],
    ['AETHEL_HTTP_POLL_INTERVAL_MS', '3600001'],
    ['AETHEL_LOG_LEVEL', 'verbose'],
    ['AETHEL_LOG_FORMAT', 'xml'],
    ['AETHEL_LOG_FILE', 'a\0b'],
    ['AETHEL_CLUSTER_KEY', 'fifteen bytes..'],
    ['AETHEL_CLUSTER_KEY', 'a'.repeat(16)],
    ['AETHEL_API_TOKEN', 'changemechangeme'],
    ['AETHEL_CLUSTER_KEY', 'x'.repeat(1025)],
    ['AETHEL_CLUSTER_KEY', undefined],
    ['AETHEL_CLUSTER_KEY_FILE', '/run/secrets/key'],
    ['AETHEL_P2P_BOOSTRAP', '/ip4/10.0.0.1/tcp/9000'],
  ])('refuses %s=%j and reports nothing else', (name, value) => {
    const wrong = name === 'AETHEL_CLUSTER_KEY_FILE' ? 'AETHEL_CLUSTER_KEY' : name;
    expect(problemsOf({ [name]: value }).map((problem) => problem.name)).toEqual([wrong]);
  });

  it('are all reported together', () => {
    const names = problemsOf({
      AETHEL_CLUSTER_KEY: undefined,
      AETHEL_HTTP_PORT: 'x',
      AETHEL_P2P_LISTEN: 'x',
      AETHEL_LOG_LEVEL: 'x',
      AETHEL_HEARTBEAT_INTERVAL_MS: '900',
      AETHEL_API_TOKEN: 'x',
      AETHEL_HTP_PORT: '1',
    }).map(({ name }) => name);
    expect(names.sort()).toEqual([
      'AETHEL_API_TOKEN',
      'AETHEL_CLUSTER_KEY',
      'AETHEL_HEARTBEAT_INTERVAL_MS',
      'AETHEL_HTP_PORT',
      'AETHEL_HTTP_PORT',
      'AETHEL_LOG_LEVEL',
      'AETHEL_P2P_LISTEN',
    ]);
  });

  it('may name slots or a state directory, but not two different directories', () => {
    expect(load({ AETHEL_STATE_SLOTS: '/slots' }).stateSlots).toBe('/slots');
    expect(load({ AETHEL_STATE_SLOTS: '/slots', AETHEL_STATE_DIR: '/slots' }).stateSlots).toBe('/slots');
    const [problem] = problemsOf({ AETHEL_STATE_SLOTS: '/slots', AETHEL_STATE_DIR: '/state' });
    expect(problem?.name).toBe('AETHEL_STATE_SLOTS');
  });

  it('get a suggestion for a misspelt name', () => {
    const [problem] = problemsOf({ AETHEL_CLUSTERKEY_FILE: '/x' });
    expect(problem?.problem).toContain('did you mean AETHEL_CLUSTER_KEY_FILE?');
    expect(problemsOf({ AETHEL_COLOUR_OF_MOON: '1' })[0]?.problem).not.toContain('did you mean');
  });

  it("leave out the variables of the stack's file, which may be in the same environment", () => {
    const ofTheStack = { AETHEL_REPLICAS: '9', AETHEL_PUBLISHED_PORT: '80', AETHEL_KEY_SECRET: 'name' };
    const problems = problemsOf({ ...ofTheStack, AETHEL_MEMORY: '1g' });
    expect(problems.map(({ name }) => name)).toEqual(['AETHEL_MEMORY']);
  });

  it('never show a secret', () => {
    const secret = 'hunter2';
    const error = errorOf({ AETHEL_CLUSTER_KEY: secret, AETHEL_API_TOKEN: `${secret} ${secret} ${secret}` });
    expect(error.problems).toHaveLength(2);
    expect(error.message).not.toContain(secret);
  });

  it('show neither the password of a URL nor a secret that became part of its name', () => {
    const error = errorOf({
      AETHEL_LATTICE_NODES: 'http://user:hunter2@node',
      AETHEL_API_TOKENhunter2: '=',
    });
    expect(error.problems.map(({ name }) => name).sort()).toEqual([
      'AETHEL_API_TOKEN…',
      'AETHEL_LATTICE_NODES',
    ]);
    expect(error.message).not.toContain('hunter2');
  });

  it.each(['aethel_api_token', 'AETHEL-API-TOKEN', 'Aethel.Api.Token'])(
    'refuses a setting whose name is written %s',
    (name) => {
      expect(problemsOf({ [name]: '0123456789abcdef' })).toEqual([
        {
          name: 'AETHEL_API_TOKEN',
          problem: `is misspelled as ${name}; rename the variable, using capitals and underscores`,
        },
      ]);
    },
  );
});

describe('a secret in the wrong place', () => {
  const SECRET = 'vk3x9q71/mzt5w2pd';
  const printed = (env: Env, files = {}): string => createConfigReport(inspect(env, files), true).text;

  it.each([
    'AETHEL_CLUSTER_KEY_FILE',
    'AETHEL_CLUSTER_KEY_ACCEPTED_FILE',
    'AETHEL_API_TOKEN_FILE',
    'AETHEL_API_TOKENS_FILE',
    'AETHEL_TLS_KEY_FILE',
    'AETHEL_TLS_CERT_FILE',
  ])('is not printed as the path in %s', (name) => {
    const text = printed({ AETHEL_CLUSTER_KEY: undefined, [name]: SECRET });
    expect(text).toContain('cannot be read (ENOENT)');
    expect(text).not.toContain(SECRET);
  });

  it.each([
    ['AETHEL_LOG_LEVEL', 'AETHEL_LOG_LEVEL=info'],
    ['AETHEL_STATE_DIR', 'AETHEL_STATE_DIR=/data '],
    ['AETHEL_HTTP_NAMES', 'AETHEL_HTTP_NAMES=a, '],
    ['AETHEL_CLUSTER_KEY', `AETHEL_CLUSTER_KEY=${KEY}`],
    ['NO_PROXY', 'NO_PROXY=a '],
    ['.env', 'TZ=UTC '],
    ['.env', 'TZ="UTC"'],
  ])('is refused and not printed on the line of %s: %s', (name, start) => {
    const files = { '.env': `${start}AETHEL_API_TOKEN=${SECRET}\n` };
    expect(problemsOf({}, files)).toMatchObject([
      { name, problem: expect.stringContaining('has AETHEL_API_TOKEN= inside its value'), at: { line: 1 } },
    ]);
    expect(printed({}, files)).not.toContain(SECRET);
  });

  it("is not seen in a comment, or in another program's quotes or proxy", () => {
    const text =
      'AETHEL_ZONE=a # AETHEL_ZONE=b\nTZ=UTC # AETHEL_ZONE=c\nRUN="AETHEL_ZONE=d node"\nARGS=-e HTTP_PROXY=x\n';
    expect(load({}, { '.env': text }).zone).toBe('a');
  });

  it.each([
    ['AETHEL_TRACES_URL', 'https://user:hunter2/hunter2@host'],
    ['AETHEL_TRACES_URL', 'https://user:hunter2@hunter2@host'],
    ['AETHEL_TRACES_URL', 'user:hunter2@host'],
    ['AETHEL_TRACES_URL', 'https://user:hunter2'],
    ['AETHEL_TRACES_URL', 'https://host/?token=hunter2'],
    ['AETHEL_LATTICE_NODES', 'http://a,http://user:hunter2,hunter2 hunter2@host'],
    ['NO_PROXY', 'http://user:hunter2@host'],
    ['AETHEL_ENV_FILE', 'AETHEL_API_TOKEN=hunter2'],
    ['AETHEL_OPERATOR_KEY', KEY],
    ['AETHEL_OPERATOR_KEY', 'aethel_0123abcd_hunter2'],
    ['AETHEL_OPERATOR_KEY', '-----BEGIN PRIVATE KEY-----\nhunter2'],
  ])('is not printed from %s=%j', (name, value) => {
    expect(printed({ [name]: value })).not.toMatch(new RegExp(`hunter2|${KEY}`));
  });
});

describe('files that others can reach', () => {
  const inspected = (
    is: FileExposure['level'],
    files: Readonly<Record<string, string>>,
    env: Env = {},
  ): ConfigInspection => inspectConfig({ AETHEL_CLUSTER_KEY: KEY, ...env }, reading(files, is));
  const key = { AETHEL_CLUSTER_KEY: undefined, AETHEL_CLUSTER_KEY_FILE: '/run/key' };
  const token = { AETHEL_API_TOKEN_FILE: '/run/token' };

  it.each<[string, Readonly<Record<string, string>>, Env]>([
    ['AETHEL_CLUSTER_KEY_FILE', { '/run/key': KEY }, key],
    ['AETHEL_API_TOKEN_FILE', { '/run/token': KEY }, token],
    ['AETHEL_API_TOKEN', { '.env': `AETHEL_API_TOKEN=${KEY}` }, {}],
  ])(
    'are refused when others can change them, and reported when others can read them: %s',
    (name, files, env) => {
      const told = (is: FileExposure['level']): unknown[] => {
        const { problems, warnings } = inspected(is, files, env);
        return [problems, warnings].map((list) => list.map((one) => one.name));
      };
      expect(told('writable')).toEqual([[name], []]);
      expect(told('readable')).toEqual([[], [name]]);
      expect(told('unprotected')).toEqual([[], [name]]);
      expect(told('closed')).toEqual([[], []]);
    },
  );

  it('may have no secrets: then nobody minds', () => {
    const { problems, warnings } = inspected('writable', { '.env': 'AETHEL_LOG_LEVEL=warn' });
    expect([problems, warnings]).toEqual([[], []]);
  });
});

describe('a limit for the state', () => {
  it.each([
    // MiB: the state's limit, the memory
    [256, 512, []],
    [257, 512, ['AETHEL_STATE_BYTES_MAX']],
    [16, 128, []],
    [17, 128, ['AETHEL_STATE_BYTES_MAX']],
    // No machine has that much, whatever the setting says.
    [2 ** 24, 2 ** 25, ['AETHEL_STATE_BYTES_MAX']],
  ])('of %d MiB in %d MiB of memory gets the warnings %j', (state, memory, names) => {
    const { problems, warnings } = inspect({
      AETHEL_STATE_BYTES_MAX: String(state * 2 ** 20),
      AETHEL_MEMORY_MAX: String(memory * 2 ** 20),
    });
    expect([problems, warnings.map(({ name }) => name)]).toEqual([[], names]);
  });
});

describe('a second cluster key', () => {
  it('is accepted beside the first, with the same number of bytes', () => {
    const { acceptedKey } = load({ AETHEL_CLUSTER_KEY_ACCEPTED: OTHER_CLUSTER_KEY });
    expect(Buffer.from(acceptedKey ?? []).toString('hex')).toBe(OTHER_CLUSTER_KEY);
    expect(problemsOf({ AETHEL_CLUSTER_KEY_ACCEPTED: 'short' })).toHaveLength(1);
    const alone = problemsOf({ AETHEL_CLUSTER_KEY: undefined, AETHEL_CLUSTER_KEY_ACCEPTED: KEY });
    expect(alone.map(({ name }) => name)).toEqual(['AETHEL_CLUSTER_KEY']);
  });

  it('may be weak, because a cluster may be leaving it, but gets a warning', () => {
    const { problems, warnings } = inspect({ AETHEL_CLUSTER_KEY_ACCEPTED: 'a'.repeat(16) });
    expect([problems, warnings.map(({ name }) => name)]).toEqual([[], ['AETHEL_CLUSTER_KEY_ACCEPTED']]);
  });

  it('may be in the file of the first, but not also in a variable', () => {
    const files = { '/run/key': `use ${KEY}\naccept ${OTHER_CLUSTER_KEY}\n` };
    const env = { AETHEL_CLUSTER_KEY: undefined, AETHEL_CLUSTER_KEY_FILE: '/run/key' };
    const { clusterKey, acceptedKey } = load(env, files);
    const keys = [clusterKey, acceptedKey ?? []].map((key) => Buffer.from(key).toString('hex'));
    expect(keys).toEqual([KEY, OTHER_CLUSTER_KEY]);
    const problems = problemsOf({ ...env, AETHEL_CLUSTER_KEY_ACCEPTED: KEY }, files);
    expect(problems.map(({ name }) => name)).toEqual(['AETHEL_CLUSTER_KEY_ACCEPTED']);
  });

  it('gets a warning when it equals the first', () => {
    const { warnings } = inspect({ AETHEL_CLUSTER_KEY_ACCEPTED: KEY.toUpperCase() });
    expect(warnings.map(({ name }) => name)).toEqual(['AETHEL_CLUSTER_KEY_ACCEPTED']);
  });
});

describe('variables of a container engine', () => {
  it('are ignored, with one warning', () => {
    const { config, warnings } = inspect({
      AETHEL_SERVICE_HOST: '10.0.0.1',
      AETHEL_PORT: 'tcp://10.0.0.1:8000',
      AETHEL_PORT_8000_TCP_ADDR: '10.0.0.1',
      AETHEL_HTTP_PORT: 'tcp://10.0.0.2:80',
    });
    expect(config?.http.port).toBe(8000);
    expect(warnings.map(({ name }) => name)).toEqual(['AETHEL_HTTP_PORT']);
    expect(warnings[0]?.problem).toContain('3 more like it are');
  });
});

describe('files', () => {
  it('lets the .env file override the environment', () => {
    const config = load(
      { AETHEL_HTTP_PORT: '1', AETHEL_LOG_LEVEL: 'warn' },
      { '.env': 'AETHEL_HTTP_PORT="2" # mine\nOTHER=x\n' },
    );
    expect([config.http.port, config.log.level, config.envFile]).toEqual([2, 'warn', '.env']);
  });

  it('reads only the file that is named', () => {
    const files = { '.env': 'AETHEL_HTTP_PORT=2', '.env.nodeA': 'AETHEL_HTTP_PORT=3' };
    const config = load({ AETHEL_ENV_FILE: '.env.nodeA' }, files);
    expect([config.http.port, config.envFile]).toEqual([3, '.env.nodeA']);
  });

  it('refuses a named file that is missing, and a default one that cannot be read', () => {
    expect(problemsOf({ AETHEL_ENV_FILE: '.env.nodeX' })).toEqual([
      {
        name: 'AETHEL_ENV_FILE',
        problem: '.env.nodeX cannot be read (ENOENT); check the path and permissions of the file',
      },
    ]);
    expect(problemsOf({ AETHEL_ENV_FILE: '.env' })).toHaveLength(1);
    const read = (): Uint8Array => {
      throw Object.assign(new Error('denied'), { code: 'EACCES' });
    };
    expect(() => loadConfig({ AETHEL_CLUSTER_KEY: KEY }, { ...reading({}), read })).toThrow(
      /\.env cannot be read \(EACCES\)/,
    );
  });

  it('finds misspelt names in the file', () => {
    expect(problemsOf({}, { '.env': 'AETHEL_PORT=1' }).map(({ name }) => name)).toEqual(['AETHEL_PORT']);
  });

  it('names the file and line of an invalid value', () => {
    const error = errorOf({}, { '.env': '# mine\nAETHEL_HTTP_PORT=eighty\nAETHEL_API_TOKEN=\nnonsense\n' });
    expect(error.message).toBe(
      [
        'the configuration has 2 problems:',
        '  AETHEL_HTTP_PORT (.env, line 2): must be a whole number from 0 to 65535 (is "eighty")',
        '  AETHEL_API_TOKEN (.env, line 3): is set but blank: unset it, or give it a value',
      ].join('\n'),
    );
    const { warnings } = inspect({}, { '.env': 'nonsense\n' });
    expect(warnings.map(formatConfigProblem)).toEqual([
      '(.env, line 1): is not a setting (NAME=value), and is ignored',
    ]);
  });

  it('never reads a line as part of the previous value, and shows no secret', () => {
    const token = 'vk3x9q71mzt5w2pd';
    const text = `AETHEL_STATE_DIR= \nAETHEL_P2P_BOOTSTRAP=\t\nAETHEL_API_TOKEN=${token}\n`;
    const config = load({}, { '.env': text });
    expect([config.stateDir, config.p2p.bootstrap, config.api.token]).toEqual(['./.aethel/state', [], token]);
    const error = errorOf({}, { '.env': `AETHEL_API_TOKEN= \n${token}\nAETHEL_CLUSTER_KEY ${token}\n` });
    expect(error.problems.map(({ name }) => name)).toEqual(['AETHEL_CLUSTER_KEY', 'AETHEL_API_TOKEN']);
    expect(error.message).not.toContain(token);
  });

  it('reads secrets from files, without the final line break', () => {
    const files = { '/run/key': `${KEY}\n`, '/run/token': 'vk3x9q71mzt5w2pd\n' };
    const config = load(
      {
        AETHEL_CLUSTER_KEY: undefined,
        AETHEL_CLUSTER_KEY_FILE: '/run/key',
        AETHEL_API_TOKEN_FILE: '/run/token',
      },
      files,
    );
    expect(Buffer.from(config.clusterKey).toString('hex')).toBe(KEY);
    expect(config.api.token).toBe('vk3x9q71mzt5w2pd');
  });

  it('refuses a secret file that is missing or short, and a secret given twice', () => {
    const env = { AETHEL_CLUSTER_KEY: undefined, AETHEL_CLUSTER_KEY_FILE: '/run/key' };
    expect(problemsOf(env)[0]?.problem).toContain('the file cannot be read (ENOENT)');
    expect(problemsOf(env, { '/run/key': 'short\n' })[0]?.problem).toContain('(is 5)');
    expect(problemsOf({ AETHEL_CLUSTER_KEY_FILE: '/run/key' }, { '/run/key': KEY })[0]?.problem).toContain(
      'unset one of the two variables',
    );
  });
});

it('never throws anything but ConfigError', async () => {
  const name = fc.oneof(
    fc.constantFrom(
      'AETHEL_HTTP_PORT',
      'AETHEL_P2P_LISTEN',
      'AETHEL_LATTICE_NODES',
      'AETHEL_CLUSTER_KEY',
      'AETHEL_ENV_FILE',
      'AETHEL_API_TOKEN_FILE',
      'HTTP_PROXY',
      'no_proxy',
      'AETHEL_SERVICE_HOST',
      '__proto__',
      'constructor',
    ),
    fc.string().map((rest) => `AETHEL_${rest}`),
    fc.string({ unit: CODE_POINT }),
  );
  const value = fc.oneof(
    fc.string({ unit: CODE_POINT }),
    fc.constantFrom('http://[', '/ip4//tcp/', '%', 'http://a:99999'),
    fc.webUrl(),
  );
  await fc.assert(
    fc.property(fc.array(fc.tuple(name, value)), fc.string({ unit: CODE_POINT }), (pairs, file) => {
      try {
        loadConfig(Object.fromEntries(pairs), { ...reading({}), read: () => Buffer.from(file) });
      } catch (error) {
        if (!(error instanceof ConfigError)) throw error;
      }
    }),
    { numRuns: volume(100, 500) },
  );
});

it('takes the limits on streams from their settings', () => {
  const { http } = load({ AETHEL_WATCHERS_MAX: '600', AETHEL_EVENT_STREAMS_MAX: '8' });
  expect(resolveClientLimits(http).pools).toMatchObject({
    watchers: { capacity: 600 },
    eventStreams: { capacity: 8 },
  });
  expect(problemsOf({ AETHEL_WATCHERS_MAX: '0' })).toMatchObject([{ name: 'AETHEL_WATCHERS_MAX' }]);
});

describe('settings for tests', () => {
  it.each(['604800000', '60000'])('refuse an absence time of %s ms beside the small limits', (absenceMs) => {
    expect(problemsOf({ AETHEL_TEST_LIMITS_SEED: '0', AETHEL_MEMBER_ABSENCE_MS: absenceMs })).toEqual([
      { name: 'AETHEL_TEST_LIMITS_SEED', problem: expect.stringContaining('AETHEL_MEMBER_ABSENCE_MS') },
    ]);
  });

  it.each([
    [{ AETHEL_TEST_LIMITS_SEED: '0' }, ['AETHEL_TEST_LIMITS_SEED']],
    [{ AETHEL_TEST_FAILPOINTS: 'true', AETHEL_MEMBER_ABSENCE_MS: '60000' }, ['AETHEL_TEST_FAILPOINTS']],
    [{ AETHEL_TEST_FAILPOINTS: 'false', AETHEL_TEST_LIMITS_SEED: '' }, []],
  ])('are accepted with a warning for each one that is on: %j', (env, names) => {
    expect(load(env).warnings.map(({ name }) => name)).toEqual(names);
  });
});

function load(env: Env, files: Readonly<Record<string, string>> = {}): Config {
  return loadConfig({ AETHEL_CLUSTER_KEY: KEY, ...env }, reading(files));
}

function inspect(env: Env, files: Readonly<Record<string, string>> = {}): ConfigInspection {
  return inspectConfig({ AETHEL_CLUSTER_KEY: KEY, ...env }, reading(files));
}

function reading(
  files: Readonly<Record<string, string>>,
  level: FileExposure['level'] = 'closed',
): ConfigFileSystem {
  const read = (path: string): Uint8Array => {
    const text = files[path];
    if (text === undefined) throw Object.assign(new Error('missing'), { code: 'ENOENT' });
    return Buffer.from(text);
  };
  return { read, getExposure: () => ({ ...OWNER_ONLY_EXPOSURE, level }) };
}

function errorOf(env: Env, files: Readonly<Record<string, string>> = {}): ConfigError {
  try {
    load(env, files);
  } catch (error) {
    if (error instanceof ConfigError) return error;
    throw error;
  }
  throw new Error('the environment was taken');
}

function problemsOf(env: Env, files: Readonly<Record<string, string>> = {}): ConfigError['problems'] {
  return errorOf(env, files).problems;
}
