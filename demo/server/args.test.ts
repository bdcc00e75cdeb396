import { parseDemoArgs } from './args.ts';

describe('the command line of the demo', () => {
  it('opens the page of five nodes on the usual port, unless told otherwise', () => {
    const usual = {
      kind: 'run',
      once: false,
      cluster: 'processes',
      nodes: 5,
      zones: [],
      port: null,
      allowedHosts: [],
      language: 'en',
    };
    expect(parseDemoArgs([], {})).toEqual(usual);
    expect(parseDemoArgs(['--port', '7100'], {})).toEqual({ ...usual, port: 7100 });
    expect(parseDemoArgs(['--allow-host', 'Box:80'], {})).toEqual({ ...usual, allowedHosts: ['box'] });
    expect(parseDemoArgs(['--cluster', 'compose'], {})).toEqual({ ...usual, cluster: 'compose' });
    expect(parseDemoArgs(['--once', '--nodes', '6', '--lang', 'pt'], {})).toEqual({
      ...usual,
      once: true,
      nodes: 6,
      language: 'pt',
    });
  });

  it('speaks the language of the locale, the more specific variable first, and --lang above all', () => {
    expect(parseDemoArgs([], { LANG: 'pt_BR.UTF-8' })).toMatchObject({ language: 'pt' });
    expect(parseDemoArgs([], { LC_ALL: 'C', LANG: 'pt_BR.UTF-8' })).toMatchObject({ language: 'en' });
    expect(parseDemoArgs([], { LC_ALL: '', LANG: 'pt_BR.UTF-8' })).toMatchObject({ language: 'pt' });
    expect(parseDemoArgs(['--lang', 'en'], { LANG: 'pt_BR.UTF-8' })).toMatchObject({ language: 'en' });
  });

  it('spreads the nodes over zones', () => {
    expect(parseDemoArgs(['--zones', '3'], {})).toMatchObject({ zones: ['dc1', 'dc1', 'dc2', 'dc2', 'dc3'] });
  });

  it('shows its help', () => {
    expect(parseDemoArgs(['--help'], {})).toEqual({ kind: 'help', language: 'en' });
    expect(parseDemoArgs(['-h'], {})).toMatchObject({ kind: 'help' });
  });

  it.each([
    [['--nodes', '3', '--once']],
    [['--nodes', '4']],
    [['--nodes', '11']],
    [['--nodes', '3.5']],
    [['--nodes', '']],
    [['--nodes']],
    [['--zones', '1']],
    [['--zones', '6']],
    [['--zones', '2', '--cluster', 'compose']],
    [['--nodes', '51', '--cluster', 'containers']],
    [['--lang', 'fr']],
    [['--cluster', 'cloud']],
    [['--port', '65536']],
    [['--port', 'http']],
    [['--allow-host', 'http://box']],
    [['--port', '-1']],
    [['--twice']],
    [['five']],
  ])('refuses %j, saying why', (argv) => {
    const args = parseDemoArgs(argv, {});
    expect(args.kind).toBe('mistake');
    expect(args.kind === 'mistake' ? args.message : '').not.toBe('');
  });
});
