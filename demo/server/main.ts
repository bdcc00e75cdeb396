/**
 * `npm run demo`: the whole product on one machine without Docker. It starts real nodes on loopback, writes to them,
 * and opens the control room as a web page. With `--once`, it plays the control room's tour without the page.
 *
 * However it ends (verdict, error, Ctrl-C), it closes its cluster first. If it is killed, the nodes end by themselves.
 */
import { randomBytes } from 'node:crypto';
import { NodeStartError } from 'aethel-chaos/plugin';
import type { Death } from 'aethel-chaos/plugin';
import { endProcess } from '../../chaos/core/util/end-process.ts';
import { errorMessage } from '../../chaos/core/util/error-message.ts';
import { listenForInterrupts } from '../../chaos/core/util/interrupt.ts';
import { figuresOf } from '../page/format.ts';
import { buildPage } from '../build.ts';
import type { PageFiles } from '../build.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import { openCluster, withFaults } from '../../gate/cluster/open.ts';
import { LEDGER_NODES_MIN } from '../../gate/ledger/layout.ts';
import { parseDemoArgs } from './args.ts';
import type { DemoArgs } from './args.ts';
import { gather } from './gathering.ts';
import { isCrowd, settingsFor } from './pace.ts';
import { playTour } from './once.ts';
import { openRoom } from './open.ts';
import { Sessions } from './sessions.ts';
import { DEMO_WORDS } from './demo-words.ts';
import type { DemoWords } from './demo-words.ts';

const EXIT = { pass: 0, fail: 1, inconclusive: 2 } as const;
const EXIT_BROKEN = 3;
const deaths = new EventTarget();

endProcess(await main(parseDemoArgs(process.argv.slice(2), process.env)));

async function main(args: DemoArgs): Promise<number> {
  const words = DEMO_WORDS[args.language];
  switch (args.kind) {
    case 'help':
      process.stdout.write(`${words.help}\n`);
      return 0;
    case 'mistake':
      process.stderr.write(`${words.mistake(args.message)}\n`);
      return EXIT_BROKEN;
    case 'run':
      return run(args, words);
  }
}

type Run = Extract<DemoArgs, { kind: 'run' }>;

async function run(args: Run, words: DemoWords): Promise<number> {
  const interrupt = listenForInterrupts();
  const startedAt = performance.now();
  let cluster: RealCluster | null = null;
  let exitCode = EXIT_BROKEN;
  try {
    print(args.cluster === 'compose' ? words.adopting : words.starting[args.cluster](args.nodes));
    // While the nodes start, the page is built.
    const page = args.once ? null : buildPage();
    page?.catch(() => undefined);
    cluster = await start(args, print, interrupt.signal);
    const { length } = cluster.nodes;
    const printLinked = (linked: number): void => print(words.linked(linked, length));
    // The control room opens even if some nodes are not linked yet, and shows which.
    if (args.cluster === 'containers' && isCrowd(length))
      await gather(cluster, printLinked, interrupt.signal);
    interrupt.signal.throwIfAborted();
    print(words.started(figuresOf(args.language).duration(performance.now() - startedAt)));
    exitCode = await useRoom(cluster, await page, args, interrupt.signal);
  } catch (error) {
    if (!interrupt.signal.aborted) print(words.broken(reasonOf(error)));
  }
  if (interrupt.signal.aborted) exitCode = interrupt.exitCode();
  const leftovers = await close(cluster, words);
  return leftovers === 0 ? exitCode : Math.max(exitCode, EXIT_BROKEN);
}

async function start(args: Run, progress: (line: string) => void, signal: AbortSignal): Promise<RealCluster> {
  const runId = `demo-${randomBytes(4).toString('hex')}`;
  const died = (detail: Death): void => void deaths.dispatchEvent(new CustomEvent('died', { detail }));
  switch (args.cluster) {
    case 'processes':
    case 'containers': {
      const { nodes, zones } = args;
      return openCluster(args.cluster, {
        nodes,
        zones,
        env: settingsFor(nodes),
        runId,
        progress,
        signal,
        onDeath: died,
      });
    }
    case 'compose': {
      // Loaded only here, so that a start without Docker does not wait for it.
      const { adoptComposeCluster } = await import('../../gate/cluster/containers/adopted.ts');
      const { COMPOSE_PROJECT_NAME: project = '' } = process.env;
      const cluster = await adoptComposeCluster({ project: project === '' ? null : project, runId, died });
      return withFaults(cluster);
    }
  }
}

/** @param page null: plays the tour. @returns the exit code; a page gives no verdict, so closing it is a success */
async function useRoom(
  cluster: RealCluster,
  page: PageFiles | null,
  args: Run,
  signal: AbortSignal,
): Promise<number> {
  const { port, allowedHosts, language } = args;
  const words = DEMO_WORDS[language];
  if (cluster.nodes.length < LEDGER_NODES_MIN) throw new Error(words.tooFewNodes);
  const modules = { cluster, sessions: new Sessions(cluster, deaths) };
  if (page === null) return EXIT[await playTour(modules, { language, print }, signal)];
  // With compose, the demo runs in a container itself, and its port is published on the host's 127.0.0.1.
  const host = args.cluster === 'compose' ? '0.0.0.0' : '127.0.0.1';
  await openRoom(modules, { words, print, page, port, host, allowedHosts }, signal);
  return EXIT.pass;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function reasonOf(error: unknown): string {
  if (error instanceof NodeStartError) return `${error.message}\n${error.detail}`;
  return errorMessage(error);
}

/** @returns how many things could not be removed */
async function close(cluster: RealCluster | null, words: DemoWords): Promise<number> {
  if (cluster === null) return 0;
  print(words.stopping);
  const { leftovers } = await cluster.close();
  for (const leftover of leftovers) print(words.leftover(leftover));
  if (leftovers.length === 0) print(words.stopped);
  return leftovers.length;
}
