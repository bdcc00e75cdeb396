import * as fc from 'fast-check';
import { UsageError } from '../core/util/usage-error.ts';
import { parseCommand } from './cli.ts';
import type { Command } from './command-options.ts';

const parse = (...args: string[]): Command =>
  parseCommand(['--default-target', 'default.ts', ...args], () => 42);

describe('the command line', () => {
  it('runs the quick gate on containers when nothing is said', () => {
    expect(parse()).toEqual({
      command: 'gate',
      target: 'default.ts',
      backend: 'containers',
      nodes: null,
      seed: 42,
      results: 'chaos-results',
      scope: 'quick',
    });
  });

  it.each(['--full', 'gate --full', '--target shop.yml', '--shard 1/3'])(
    'runs the whole gate with %s',
    (line) => {
      expect(parse(...line.split(' '))).toMatchObject({ command: 'gate', scope: 'full' });
    },
  );

  it('takes --strict-timing for the gate and for one run', () => {
    for (const words of [[], ['run', 'p2p-cut']])
      expect(parse(...words, '--strict-timing')).toMatchObject({ strictTiming: true });
  });

  it.each([
    ['list', 'default.ts'],
    ['list --target shop.yml', 'shop.yml'],
    ['explore', 'default.ts'],
    ['explore compose.yml', undefined],
    ['sweep --module workload.js', undefined],
  ])('gives %s the target %s', (line, target) => {
    expect(parse(...line.split(' '))).toHaveProperty('target', target);
  });

  it('passes the options of a command on under the names of their target fields', () => {
    const options = ['--assertion', 'twice', '--expected-error', 'busy', '--junit', 'junit.xml'];
    expect(parse('sweep', '--command', 'npm test', ...options)).toMatchObject({
      workload: { command: 'npm test', assertion: 'twice', 'expected-error': 'busy', junit: 'junit.xml' },
    });
    expect(() => parse('sweep', '--target', 'shop.yml', ...options)).toThrow('need --command');
    expect(() => parse('sweep', '--command', 'npm test', '--assertion', '(')).toThrow(UsageError);
  });

  it('prints its help when it has neither a command nor a default target', () => {
    expect(parseCommand([], () => 42)).toEqual({ command: 'help', text: expect.stringContaining('Usage') });
  });

  it('takes --verbose for the gate', () => {
    expect(parse('--verbose')).toMatchObject({ command: 'gate', verbose: true });
  });

  it('takes arguments', () => {
    expect(parse('replay', 'latest')).toMatchObject({ run: 'latest' });
  });

  it.each([
    ['run --help', /--rounds.*Exit codes: 0 pass, 1 fail/s],
    ['help run', /--rounds/],
    ['-h', /verify.*Exit codes: 0 pass, 1 fail/s],
    ['--version', /^\d+\.\d+\.\d+\n$/],
  ])('answers %s with a text', (line, text) => {
    expect(parse(...line.split(' '))).toEqual({ command: 'help', text: expect.stringMatching(text) });
  });

  it.each([
    [['explode'], "unknown command 'explode'"],
    [['run'], 'run needs a scenario'],
    [['run', 'p2p-cut', 'node-kill'], 'too many arguments'],
    [['--nodes', '3.5'], 'a whole number from 1 to 20'],
    [['run', 'p2p-cut', '--rounds', 'many'], 'a whole number from 1 to 100'],
    [['run', 'p2p-cut', '--duration', '90'], 'such as 90s, 20m or 2h, up to 24h'],
    [['run', 'p2p-cut', '--duration', '25h'], 'such as 90s, 20m or 2h, up to 24h'],
    [['--cluster', 'swarm'], 'containers, processes, simulated'],
    [['--ful'], "unknown option '--ful' (Did you mean --full?)"],
    [['verify', 'pack', '--trust', 'a'.repeat(64), '--trust', 'b'.repeat(64)], 'only once'],
    [['list', '--nodes', '3'], "unknown option '--nodes'"],
    [['replay'], "missing required argument 'run'"],
    [['help', 'explode'], 'unknown command'],
  ])('answers %j with one clear line', (args, line) => {
    const attempt = () => parse(...args);
    expect(attempt).toThrow(UsageError);
    expect(attempt).toThrow(line);
  });

  it('understands anything, or says in one line why not', async () => {
    const word = fc.oneof(
      fc.constantFrom(
        'gate',
        'run',
        'list',
        'replay',
        'clean',
        'help',
        'p2p-cut',
        '--nodes',
        '--seed',
        '--json',
        '--',
        '-h',
        '-x',
        '--seed=1',
        '--duration',
        '1e9',
        '-1',
        '__proto__',
        'constructor',
        '',
      ),
      fc.string(),
    );
    await fc.assert(
      fc.property(fc.array(word, { maxLength: 6 }), (args) => {
        try {
          const found = parse(...args);
          if ('nodes' in found && found.nodes !== null) expect(found.nodes).toBeGreaterThanOrEqual(1);
          if ('seed' in found) expect(Number.isSafeInteger(found.seed)).toBe(true);
        } catch (error) {
          expect(error).toBeInstanceOf(UsageError);
          expect(String(error)).toMatch(/^UsageError: .+$/);
        }
      }),
      { numRuns: 300 },
    );
  });

  it('reads back every command that it could write', async () => {
    const asked = fc.record({
      scenario: fc.constantFrom('p2p-cut', 'node-kill'),
      backend: fc.constantFrom('containers', 'processes', 'simulated'),
      nodes: fc.integer({ min: 3, max: 20 }),
      rounds: fc.integer({ min: 1, max: 100 }),
      seed: fc.integer({ min: 0, max: 0xffff_ffff }),
      seconds: fc.integer({ min: 1, max: 86_400 }),
    });
    await fc.assert(
      fc.property(asked, ({ scenario, backend, nodes, rounds, seed, seconds }) => {
        const args = [
          '--cluster',
          backend,
          '--nodes',
          `${nodes}`,
          '--rounds',
          `${rounds}`,
          '--seed',
          `${seed}`,
          '--duration',
          `${seconds}s`,
        ];
        expect(parse('run', scenario, ...args)).toEqual({
          command: 'run',
          target: 'default.ts',
          isSeedGiven: true,
          scenario,
          backend,
          nodes,
          rounds,
          seed,
          durationMs: seconds * 1_000,
          results: 'chaos-results',
        });
      }),
    );
  });
});
