/** Parts of a running node fail, and the node says so in its log, `/ready`, its metrics and `aethel doctor`. */
import { X509Certificate } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { useClosables } from '../../test/support/closables.ts';
import { expectDegraded, untilMended } from './support/degraded.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { freePort, startedNode, until, type NodeProcess } from '../../test/support/node-process.ts';
import { keyUrl, metricOf, talk } from '../../test/support/talk.ts';
import { throwAwayCa } from '../../chaos/test/support/throw-away-ca.ts';
import { LINUX, needs, OPENSSL, STRACE } from '../../chaos/test/support/requirements.ts';

const BUDGET_MS = 120_000;
const nodes = useClosables<NodeProcess>();
needs(OPENSSL, LINUX).it(
  'reports a certificate that expires while the node runs, until it is renewed',
  async () => {
    const dir = newDirectory();
    const pem = join(dir, 'node.pem');
    const clock = join(dir, 'clock.cjs');
    const install = (days: number): number => {
      const { cert, key } = throwAwayCa(['IP:127.0.0.1'], days).server;
      writeFileSync(pem, cert + key, { mode: 0o600 });
      return Date.parse(new X509Certificate(cert).validTo) / 1_000;
    };
    const expiry = install(30);
    writeFileSync(
      clock,
      `const { now } = Date; let days = 0;
    process.on('SIGUSR2', () => (days += 20));
    Date.now = () => now() + days * 86400000;`,
    );
    const started = await startedNode(nodes, {
      AETHEL_TLS_CERT_FILE: pem,
      AETHEL_TLS_KEY_FILE: pem,
      NODE_OPTIONS: `--require ${JSON.stringify(clock)}`,
    });
    const series = 'aethel_certificate_expiry_timestamp_seconds{setting="AETHEL_TLS_CERT_FILE"}';
    expect(await metricOf(started.url, series)).toBe(expiry);
    expect((await talk(`${started.url}/ready`)).body['warnings']).toEqual([]);
    started.node.kill('SIGUSR2');
    await expectDegraded(started, 'certificate_expiring', /CN=member expires in 9 days/);
    started.node.kill('SIGUSR2');
    await expectDegraded(started, 'certificate_invalid', /CN=member expired on/);
    const renewed = install(90);
    await untilMended(started, 'certificate_invalid');
    expect(await metricOf(started.url, series)).toBe(renewed);
  },
  BUDGET_MS,
);

needs(LINUX).it(
  'reports a log, an audit log and traces that cannot be written',
  async () => {
    const started = await startedNode(nodes, {
      AETHEL_LOG_FILE: '/dev/full',
      AETHEL_TRACES_URL: `http://127.0.0.1:${await freePort()}`,
      AETHEL_TRACES_PERCENT: '100',
    });
    const audit = join(started.stateDir, 'audit.jsonl');
    const operate = async (): Promise<unknown> => (await fetch(`${started.url}/api/lattice/backup`)).bytes();
    mkdirSync(audit);
    await operate();
    await talk(keyUrl(started.url, 'key'), 'PUT', { value: 1 });
    await expectDegraded(started, 'log', /file \(ENOSPC\)/);
    await expectDegraded(started, 'audit_log', /audit log.*EISDIR/);
    await expectDegraded(started, 'traces', /traces are lost.*ECONNREFUSED/);
    rmSync(audit, { recursive: true });
    await operate();
    await untilMended(started, 'audit_log');
  },
  BUDGET_MS,
);

it(
  'reports that expiry is suspended after a start without the other member, until that one returns',
  async () => {
    const first = await startedNode(nodes);
    const second = await startedNode(nodes, { AETHEL_LATTICE_NODES: first.url });
    const put = () => talk(`${keyUrl(second.url, 'key')}?w=all`, 'PUT', { value: 1, ttl_ms: 3_600_000 });
    await until(async () => (await put()).body['acks'] === 2 || null, nodes);
    for (const { node } of [first, second]) await node.halt();
    second.node.start(second.env);
    await expectDegraded(second, 'expiry', /expiry is suspended/, 503);
    first.node.start(first.env);
    await untilMended(second, 'expiry');
  },
  BUDGET_MS,
);

needs(STRACE).it(
  'reports a disk whose flushes take a second',
  async () => {
    const started = await startedNode(nodes);
    await started.node.halt();
    started.node.output = '';
    const delay = ['-e', 'trace=fdatasync', '-e', 'inject=fdatasync:delay_exit=1s'];
    started.node.start(started.env, [], ['strace', '-Df', '--seccomp-bpf', '-o', '/dev/null', ...delay]);
    await started.node.says('LATTICE READY', BUDGET_MS);
    for (const value of [1, 2]) await talk(keyUrl(started.url, 'key'), 'PUT', { value }, {}, BUDGET_MS);
    await expectDegraded(started, 'slow_disk', /the disk is slow/);
  },
  BUDGET_MS,
);
