/** The demo's command line: pure, so that every mistake in it can be tested. */
import { parseArgs } from 'node:util';
import { errorMessage } from '../../chaos/core/util/error-message.ts';
import { languageOf } from '../language.ts';
import type { Language } from '../language.ts';
import { DEMO_WORDS } from './demo-words.ts';
import { hostNameOf } from './guard.ts';
import { LEDGER_NODES_MIN } from '../../gate/ledger/layout.ts';

const CLUSTERS = ['processes', 'containers', 'compose'] as const;
type DemoCluster = (typeof CLUSTERS)[number];

export type DemoArgs =
  | {
      readonly kind: 'run';
      /** plays the tour without a page, and ends with its verdict */
      readonly once: boolean;
      /** where the nodes run: processes and containers are started here, those of docker compose already run */
      readonly cluster: DemoCluster;
      readonly nodes: number;
      /** the zone of each node, in node order; empty: no zones */
      readonly zones: readonly string[];
      /** of the page; null: the usual one, or the next one that is free */
      readonly port: number | null;
      readonly allowedHosts: readonly string[];
      readonly language: Language;
    }
  | { readonly kind: 'help'; readonly language: Language }
  | { readonly kind: 'mistake'; readonly language: Language; readonly message: string };

/** A node takes about 120 MB and a share of two cores. */
const NODES_MAX = 10;
/** Processes reach each other through proxies of the demo, four for each pair. Containers need none. */
const CONTAINERS_MAX = 50;
const NODES_DEFAULT = 5;
const PORT_MAX = 65_535;

export function parseDemoArgs(
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): DemoArgs {
  const localized = languageOf(
    [env['LC_ALL'], env['LC_MESSAGES'], env['LANG']].find((name) => name !== undefined && name !== ''),
  );
  const mistake = (message: string, language = localized): DemoArgs => ({
    kind: 'mistake',
    language,
    message,
  });
  let values: {
    once?: boolean;
    help?: boolean;
    nodes?: string;
    zones?: string;
    port?: string;
    'allow-host'?: string[];
    cluster?: string;
    lang?: string;
  };
  try {
    ({ values } = parseArgs({ args: [...argv], options: OPTIONS, strict: true, allowPositionals: false }));
  } catch (error) {
    return mistake(errorMessage(error));
  }
  const { lang, nodes = String(NODES_DEFAULT) } = values;
  if (lang !== undefined && lang !== 'en' && lang !== 'pt') return mistake(`--lang ${lang}: en | pt`);
  const language = lang ?? localized;
  if (values.help === true) return { kind: 'help', language };
  const count = /^[0-9]{1,3}$/.test(nodes) ? Number(nodes) : Number.NaN;
  const most = values.cluster === 'containers' ? CONTAINERS_MAX : NODES_MAX;
  if (count < LEDGER_NODES_MIN) return mistake(DEMO_WORDS[language].tooFewNodes, language);
  if (!(count <= most)) return mistake(`--nodes ${nodes}: ${LEDGER_NODES_MIN}–${most}`, language);
  const port =
    values.port === undefined ? null : Number(/^[0-9]{1,5}$/.test(values.port) ? values.port : 'NaN');
  if (port !== null && !(port <= PORT_MAX)) return mistake(`--port ${values.port}: 0–${PORT_MAX}`, language);
  const cluster = CLUSTERS.find((name) => name === (values.cluster ?? 'processes'));
  if (cluster === undefined) return mistake(`--cluster ${values.cluster}: ${CLUSTERS.join(' | ')}`, language);
  const zones = values.zones === undefined ? [] : zonesOf(values.zones, count);
  if (zones === null) return mistake(`--zones ${values.zones}: 2–${count}`, language);
  if (zones.length > 0 && cluster === 'compose')
    return mistake('--zones: --cluster processes | containers', language);
  const hosts = values['allow-host'] ?? [];
  const allowedHosts = hosts.flatMap((host) => hostNameOf(host) ?? []);
  if (allowedHosts.length < hosts.length)
    return mistake(`--allow-host ${hosts.join(' ')}: demo.example.org`, language);
  return {
    kind: 'run',
    once: values.once === true,
    cluster,
    nodes: count,
    zones,
    port,
    allowedHosts,
    language,
  };
}

/** Spreads the nodes evenly over zones. @returns null unless `text` is a number from 2 to `nodes` */
function zonesOf(text: string, nodes: number): readonly string[] | null {
  const count = /^[0-9]{1,2}$/.test(text) ? Number(text) : 0;
  if (count < 2 || count > nodes) return null;
  return Array.from({ length: nodes }, (_, i) => `dc${1 + Math.floor((i * count) / nodes)}`);
}

const OPTIONS = {
  once: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
  nodes: { type: 'string' },
  zones: { type: 'string' },
  port: { type: 'string' },
  'allow-host': { type: 'string', multiple: true },
  cluster: { type: 'string' },
  lang: { type: 'string' },
} as const;
