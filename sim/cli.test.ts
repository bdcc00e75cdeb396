import { formatScheduleFlags, parseCommand, toGeneratorOptions } from './cli.ts';

describe('the command line', () => {
  it.each([
    [[], { do: 'run', seed: 1 }],
    [['--schedule', 'a.json'], { do: 'run', schedule: 'a.json' }],
    [['swarm', '--from', '5', '--jobs', '2'], { do: 'swarm', seeds: 1_000, from: 5, jobs: 2 }],
    [['shrink', '42', '--nodes', '6'], { do: 'shrink', seed: 42, nodes: 6 }],
    [['shrink', '--schedule', 'a.json'], { do: 'shrink', schedule: 'a.json' }],
    [['liars'], { do: 'liars', from: 1, seeds: 200 }],
    [['scale', '--only', 'rings'], { do: 'scale', only: ['rings'] }],
    [['--help'], { do: 'help', text: expect.stringContaining('liars') }],
    [['swarm', '-h'], { do: 'help', text: expect.stringContaining('--jobs') }],
  ])('parses %j', (args, command) => {
    expect(parseCommand(args)).toMatchObject(command);
  });

  it('passes every option on to the schedule and to the replay command', () => {
    const drawing = { nodes: 20, seconds: 30, writes: 4, beat: 100, wire: true, fullMeshMax: 16 } as const;
    expect(parseCommand(`--seed 7${formatScheduleFlags(drawing)}`.split(' '))).toEqual({
      do: 'run',
      seed: 7,
      ...drawing,
    });
    expect(formatScheduleFlags({})).toBe('');
    expect(toGeneratorOptions(drawing)).toEqual({
      nodes: 20,
      faultsMs: 30_000,
      writesPerSecond: 4,
      beatMs: 100,
      wire: true,
      fullMeshMax: 16,
    });
  });

  it.each([
    [['--seed', '-1']],
    [['--seed', '1e3']],
    [['--seed', '']],
    [['--nodes', '1']],
    [['--nodes', '99999']],
    [['scale', '--only', 'nothing']],
    [['--sede', '1']],
    [['--seed']],
    [['dance']],
    [['run', 'twice']],
    [['shrink']],
    [['shrink', 'x']],
    [['shrink', '1', '2']],
    [['swarm', '--seed', '1']],
    [['swarm', '--jobs', '0']],
    [['--seeds', '5']],
    [['--schedule', 'a.json', '--nodes', '50']],
    [['--schedule', 'a.json', '--seed', '9']],
    [['shrink', '9', '--schedule', 'a.json']],
    [['shrink', '9', '--seed', '8']],
  ])('refuses %j in one line', (args) => {
    const problem = parseCommand(args);
    expect(problem).toEqual(expect.stringMatching(/^[^\n]+$/));
  });
});
