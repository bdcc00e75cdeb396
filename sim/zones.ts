/** `npm run sim -- zones`: prints the traffic between sites, with zones and without. */
import { parseArgs } from 'node:util';
import { FAR, measureCrossing, type SitesPlan } from './sites.ts';
import { subcommand, wholeNumber } from './subcommand.ts';

const HELP = `Usage: npm run sim -- zones [options]

Runs a cluster on several sites, with ${FAR.afterMs} ms each way and ${100 * FAR.loss} % loss between them:
idle and under writes, without zones and with them. Prints the bytes a second that all nodes together send
to other sites. These are the protocol's own bytes, without TCP and encryption. In virtual time.

  --sites S    2 to 10; default 3
  --nodes N    on each site, 1 to 30; default 10
  --writes W   a second, 1 to 100; default 5
  --seed X     default 1
  --help

Exit: 0 done, 3 bad arguments.`;

interface Options extends Omit<SitesPlan, 'hasZones'> {
  readonly writes: number;
  readonly help: boolean;
}

/** @returns the exit code */
export function zones(args: readonly string[]): number {
  return subcommand({ name: 'zones', help: HELP, parse: () => parse(args), run: measureAll });
}

function measureAll(options: Options): number {
  console.log('| writes/s | zones | heartbeats | polls | anti-entropy | gossip | all, bytes/s |');
  console.log('| ---: | --- | ---: | ---: | ---: | ---: | ---: |');
  for (const writes of [0, options.writes])
    for (const hasZones of [false, true]) {
      const { beat, poll, ask, answer, batch, ack } = measureCrossing({ ...options, hasZones }, writes);
      const parts = [beat, poll, ask + answer, batch + ack];
      const cells = [...parts, parts.reduce((a, b) => a + b)].map((n) => Math.round(n).toLocaleString('en'));
      console.log(`| ${[writes, hasZones ? 'yes' : 'no', ...cells].join(' | ')} |`);
    }
  return 0;
}

function parse(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      sites: { type: 'string', default: '3' },
      nodes: { type: 'string', default: '10' },
      writes: { type: 'string', default: '5' },
      seed: { type: 'string', default: '1' },
      help: { type: 'boolean', default: false },
    },
  });
  return {
    sites: wholeNumber('--sites', values.sites, 2, 10),
    nodesPerSite: wholeNumber('--nodes', values.nodes, 1, 30),
    writes: wholeNumber('--writes', values.writes, 1, 100),
    seed: wholeNumber('--seed', values.seed, 0, 1_000_000),
    help: values.help,
  };
}
