import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createLogger } from './logger.ts';
import type { LoggerOptions, NodeLogger } from './logger.ts';
import { FakeDestination } from '../test/support/fake-destination.ts';
import { eventually } from '../test/support/http-client.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { expectFileMode } from '../../chaos/test/support/file-mode.ts';

describe('pretty lines', () => {
  it('have the tag before the message and the fields after it', async () => {
    const lines = await logged('pretty', (log) => {
      log.info('P2P started successfully', { tag: 'STARTUP', port: 9000, to: 'a b' });
    });
    expect(lines).toHaveLength(1);
    expect(lines[0]).toMatch(
      /^\d{4}-\d\d-\d\dT[\d:.]+Z info  nodeA \[STARTUP\] P2P started successfully  port=9000 to="a b"$/,
    );
  });

  it('stay on one line whatever they contain', async () => {
    const lines = await logged('pretty', (log) => log.warn('a\nb\u001b[31m\u202e', { x: 'c\r\nd\u2028' }));
    expect(lines).toHaveLength(1);
    expect(lines[0]).toContain('a\\u000ab\\u001b[31m\\u202e  x="c\\r\\nd\\u2028"');
  });

  it('leave out the event, which the message already describes', async () => {
    const [line] = await logged('pretty', (log) => log.info('moved', { event: { type: 'mode' } }));
    expect(line).toMatch(/moved$/);
  });
});

describe('json lines', () => {
  it('escape the control characters that JSON allows', async () => {
    const text = 'a\u007f\u0085\u009b2J\u2028\u202e';
    const [line = ''] = await logged('json', (log) => log.warn(text, { reason: text }));
    expect(line).toMatch(/^[ -~]+$/);
    expect(JSON.parse(line)).toMatchObject({ message: text, reason: text });
  });

  it("are JSON with every field, and keep the line's own names apart", async () => {
    const [line] = await logged('json', (log) => {
      log.error('write failed', {
        tag: 'STARTUP',
        level: 'mine',
        message: 'too',
        error: Object.assign(new Error('disk'), { code: 'EIO' }),
      });
    });
    expect(JSON.parse(String(line))).toMatchObject({
      level: 'error',
      node: 'nodeA',
      tag: 'STARTUP',
      message: 'write failed',
      level_: 'mine',
      message_: 'too',
      error: { message: 'disk', code: 'EIO' },
    });
  });

  it('survive values that JSON cannot represent', async () => {
    const loop: Record<string, unknown> = {};
    loop['self'] = loop;
    const [line] = await logged('json', (log) => {
      log.info('odd', {
        loop,
        big: 10n,
        bytes: new Uint8Array(3),
        run: () => 1,
        when: new Date(Number.NaN),
        none: undefined,
      });
    });
    expect(JSON.parse(String(line))).toMatchObject({ big: '10', bytes: '<3 bytes>', when: 'invalid date' });
  });
});

it.each(['pretty', 'json'] as const)('never writes a secret (%s)', async (format) => {
  const [line] = await logged(format, (log) => {
    log.info('config', {
      clusterKey: 'hunter2',
      AETHEL_API_TOKEN: 'hunter2',
      inner: { deep: [{ seed: 'hunter2', secret: { a: 'hunter2' }, private_key: 'hunter2' }] },
      Authorization: 'Bearer hunter2',
      publicKey: 'shown',
    });
  });
  expect(line).not.toContain('hunter2');
  expect(line).toContain('shown');
});

it.each(['pretty', 'json'] as const)(
  'writes the key of a record, which is not a secret (%s)',
  async (format) => {
    const [line] = await logged(format, (log) =>
      log.error('lost', { record_key: 'orders/17', key: 'hunter2' }),
    );
    expect(line).toContain('orders/17');
    expect(line).not.toContain('hunter2');
  },
);

it('writes nothing below its level', async () => {
  const lines = await logged('pretty', (log) => log.debug('why'));
  expect(lines).toEqual([]);
});

it('ignores lines after its close', async () => {
  const out = new FakeDestination();
  const log = createLogger({ level: 'info', format: 'pretty', file: null, node: 'nodeA', out });
  log.info('before');
  await log.close();
  log.error('after');
  expect(out.lines()).toHaveLength(1);
});

it('applies a new level, format and file while it runs', async () => {
  const out = new FakeDestination();
  const log = createLogger({ level: 'info', format: 'pretty', file: null, node: 'nodeA', out });
  log.debug('silent');
  log.reload({ level: 'debug', format: 'json', file: null });
  log.debug('told');
  log.reload({ level: 'error', format: 'json', file: null });
  log.warn('silent');
  await log.close();
  expect(out.lines().map((line): unknown => JSON.parse(line))).toMatchObject([{ message: 'told' }]);
});

describe('a log file', () => {
  const directory = newDirectory();

  it('has every line when close resolves, after those of the previous run', async () => {
    const file = join(directory, 'new', 'node.log');
    for (const run of [1, 2]) {
      const log = createLogger({
        level: 'info',
        format: 'pretty',
        node: 'nodeA',
        file,
        out: new FakeDestination(),
      });
      for (let i = 0; i < 1000; i += 1) log.info('line', { run, i });
      await log.close();
    }
    const lines = readFileSync(file, 'utf8').trimEnd().split('\n');
    expect(lines).toHaveLength(2000);
    expect(lines.at(-1)).toMatch(/line {2}run=2 i=999$/);
  });

  it('is rotated at its size, between two lines, and stays private; one old file is kept', async () => {
    const file = join(directory, 'rotated.log');
    const read = (name: string): readonly string[] => textOf(name).split('\n').slice(0, -1);
    writeFileSync(file, '', { mode: 0o600 });
    const out = new FakeDestination();
    const log = createLogger({
      level: 'info',
      format: 'json',
      node: 'nodeA',
      file,
      maxFileBytes: 1_000,
      out,
    });
    for (let i = 0; i < 50; i += 1) {
      log.info('line', { i });
      // The line that fills a file moves with it.
      await eventually(() => [file, `${file}.old`].some((name) => textOf(name).includes(`"i":${i}}`)));
    }
    await log.close();
    const kept = [...read(`${file}.old`), ...read(file)].map((line) => (JSON.parse(line) as { i: number }).i);
    expect(kept).toEqual(Array.from(kept, (_, i) => 50 - kept.length + i));
    expect(statSync(`${file}.old`).size).toBeGreaterThanOrEqual(1_000);
    expect(statSync(`${file}.old`).size + statSync(file).size).toBeLessThan(2_400);
    expectFileMode(file, 0o600);
  });

  it('that cannot be renamed goes on growing', async () => {
    const file = join(directory, 'stuck.log');
    writeFileSync(file, 'x'.repeat(2_000));
    mkdirSync(`${file}.old`);
    const { log } = make({ file, maxFileBytes: 1_000 });
    log.info('lost');
    await eventually(() => textOf(file).includes('log lines were dropped'));
    log.info('kept');
    await log.close();
    expect(textOf(file)).toMatch(/kept\n$/);
  });

  it('has the waiting lines after a flush, without a turn of the event loop', async () => {
    const file = join(directory, 'flushed.log');
    const { log } = make({ file });
    log.info('first');
    log.error('crashed');
    log.flush();
    expect(textOf(file)).toContain('crashed');
    await log.close();
    expect(
      textOf(file)
        .match(/first|crashed/g)
        ?.toSorted(),
    ).toEqual(['crashed', 'first']);
  });

  it('that cannot be written does not stop the node', async () => {
    const { log, out } = make({ file: directory });
    log.info('still here');
    await eventually(() => log.failure !== null);
    await log.close();
    const lines = out.lines();
    expect(lines).toHaveLength(2);
    expect(lines[0]).toContain('still here');
    expect(lines[1]).toMatch(
      /warn .*log lines cannot be written {2}sink=file reason=failed code=(EISDIR|EBADF)$/,
    );
  });
});

describe('standard output', () => {
  it('that stalls keeps 1 Mi characters, counts the other lines, and reports them when it resumes', async () => {
    const { log, out } = make();
    out.stall();
    for (let i = 0; i < 3_000; i += 1) log.info('x'.repeat(1_000));
    expect(log.failure).toBe('stdout (EAGAIN)');
    out.resume();
    await eventually(() => log.failure === null);
    const lost = droppedBy(log, 'slow');
    expect(out.text.length).toBeLessThan(1_048_576 + 2_000);
    expect(out.lines().filter((line) => line.endsWith('xxx')).length).toBeGreaterThanOrEqual(3_000 - lost);
    expect(out.lines().at(-1)).toContain(`[LOG] ${lost} log lines were dropped`);
  });

  it('that stalls does not delay the close for long', async () => {
    const { log, out } = make();
    out.stall();
    log.info('taken');
    log.info('waiting');
    await log.close();
    expect(out.lines()).toHaveLength(1);
  });

  it.each([
    ['EPIPE', 'gone'],
    ['ENOSPC', 'full'],
  ])('that fails with %s loses lines as %s, and is tried again', async (code, reason) => {
    const { log, out } = make({ level: 'error' });
    out.code = code;
    log.error('one');
    await eventually(() => log.failure === `stdout (${code})`);
    log.error('two');
    expect(droppedBy(log, reason)).toBe(2);
    out.code = null;
    await eventually(() => log.failure === null);
    log.error('three');
    await log.close();
    expect(out.lines()).toEqual([
      expect.stringContaining('2 log lines were dropped'),
      expect.stringContaining('three'),
    ]);
  });
});

function make(more: Partial<LoggerOptions> = {}): { log: NodeLogger; out: FakeDestination } {
  const out = new FakeDestination();
  return {
    log: createLogger({ level: 'info', format: 'pretty', file: null, node: 'nodeA', out, ...more }),
    out,
  };
}

function droppedBy(log: NodeLogger, reason: string): number {
  return log.listDroppedLines().find((one) => one.sink === 'stdout' && one.reason === reason)?.lines ?? 0;
}

/** Empty while a rotation has moved the file. */
function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

async function logged(
  format: LoggerOptions['format'],
  write: (log: NodeLogger) => void,
): Promise<readonly string[]> {
  const { log, out } = make({ format });
  write(log);
  await log.close();
  return out.lines();
}
