/** Disturbs the links to some nodes: all their data, or single requests and answers. */
import { z } from 'zod';
import type { FaultKind } from '../core/fault-kind.ts';
import { coversPort, nodes, ports } from '../core/fault-spec.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import type { Fault } from '../core/fault.ts';
import { FOR_EVER_MS, TEST } from '../core/link.ts';
import type { Action, LinkCondition, LinkConditionSelector, Request } from '../core/link.ts';
import type { Layout } from '../core/scenario/scenario.ts';
import { faultVerb } from '../core/scenario/verb.ts';
import type { SweepVariant } from '../core/search/variants.ts';
import { Duration } from '../core/util/files.ts';
import { offered } from './parts/offered.ts';
import { withChecks } from './parts/on-top.ts';

const WORDS_SHOWN = 8;

const Span = Duration.refine((ms) => !(ms < 1), 'must be at least 1ms');
const Bytes = z.int().min(1).max(Number.MAX_SAFE_INTEGER);

const OF_DATA = {
  latency: Span.optional().describe('all data arrives this much later, also on open connections'),
  rate: Bytes.optional().describe('bytes a second, for each connection'),
  'black-hole': z.literal(true).optional().describe('nothing arrives until the heal, and nobody is told'),
  reset: z.literal(true).optional().describe('open and new connections are reset'),
  'close-after': z.int().min(0).optional().describe('a connection is closed after so many more bytes'),
  slice: Bytes.optional().describe('data arrives in pieces of so many bytes'),
  'slow-close': Span.optional().describe('the other side learns of a close this much later'),
};
const OF_MESSAGES = {
  lose: z.enum(['request', 'response', 'half-response']).optional().describe('and close the connection'),
  delay: Span.optional().describe('holds the request, or its answer'),
  status: z.int().min(200).max(599).optional().describe('answers a request of plain HTTP with this status'),
};
const AIM = {
  match: z
    .string()
    .max(2_000)
    .refine(isPattern, 'must be a regular expression')
    .optional()
    .describe('only requests whose first 8 KiB match this regular expression'),
  http: z
    .string()
    .regex(/^([A-Z]+|\*) \/\S{0,2000}$/, 'must be a method and a path, like POST /orders/*')
    .optional()
    .describe('only requests with this method and path; * matches anything'),
  bytes: Bytes.optional().describe('only requests of this size, which also shows in TLS'),
  fresh: z.literal(true).optional().describe('first closes the open connections, so that handshakes recur'),
  reconnection: z
    .literal(true)
    .optional()
    .describe('then also loses the first request of the next connection'),
  predicate: z.int().min(0).optional().describe('set by the API, for a function in `match`'),
  first: z
    .union([z.int().min(1), z.literal('all')], 'must be a number from 1, or all')
    .optional()
    .describe('how many of these requests it hits; default 1'),
};
const OPTIONS = {
  ports,
  ...OF_DATA,
  ...OF_MESSAGES,
  jitter: Duration.optional().describe('maximum deviation from the latency'),
  on: z
    .enum(['request', 'response'])
    .optional()
    .describe(
      'one direction; default: both. For delay and status: before (default) or after the server has acted',
    ),
  ...AIM,
};
const fields = { nodes, from: nodes.optional().describe(`nodes, or ${TEST}; default: all`), ...OPTIONS };

type LinkSpec = InferSpec<typeof fields>;
type Options = z.output<z.ZodObject<typeof OPTIONS>>;

/** Asks a function of a test about a request. It never rejects. */
export type Predicates = (id: number, text: string) => Promise<boolean>;

const From = z.union([z.string(), z.array(z.string()).min(1)]).optional();

const SWEEP_VARIANTS: Readonly<Record<string, SweepVariant>> = {
  'lose-answer': {
    rank: 1,
    point: 'message',
    fields: { lose: 'response' },
    description: 'its answer is lost',
    contrast: 'lose',
  },
  lose: {
    rank: 2,
    point: 'message',
    fields: { lose: 'request' },
    description: 'it is lost',
    contrast: 'lose-answer',
  },
  reconnect: {
    rank: 5,
    point: 'message',
    fields: { lose: 'request', reconnection: true },
    description: 'it is lost, and the reconnection too',
    contrast: 'lose',
  },
  half: {
    rank: 9,
    point: 'message',
    fields: { lose: 'half-response' },
    description: 'half its answer arrives',
    contrast: 'lose-answer',
  },
  stall: {
    rank: 11,
    point: 'message',
    fields: { delay: '10m', on: 'response' },
    description: 'its answer stalls',
    holdMs: 1_500,
    outlastsCalls: true,
  },
};

/** @param predicates absent: there is no test to ask */
export function linkWith(predicates?: Predicates): FaultKind<LinkSpec> {
  return {
    name: 'link',
    label: (spec) => `link: ${effectsOf(spec).join()}`,
    fields,
    needs: 'link',
    verbs: {
      link: {
        ...faultVerb(
          { from: From.describe(`services, nodes, or ${TEST}; default: all`), ...OPTIONS },
          (names, { from, ...options }, { layout }) => ({
            kind: 'link',
            nodes: names,
            ...(from !== undefined && { from: [from].flat().flatMap((one) => sourcesOf(one, layout)) }),
            ...options,
          }),
        ),
        findProblem: (given, layout) => {
          const strange = [From.parse(given['from']) ?? []]
            .flat()
            .find((one) => sourcesOf(one, layout).length === 0);
          const known = [...layout.services.keys(), TEST].join(', ');
          return strange === undefined ? findProblem(given) : `from: ${strange} is not one of ${known}`;
        },
      },
    },
    exploreVariants: {
      'lost-response': {
        rank: 1,
        fields: { lose: 'response', first: 20 },
        victims: 'dependencies',
        only: 'explore',
      },
      'slow-link': { rank: 2, fields: { latency: '1s' }, victims: 'dependencies', only: 'explore' },
      'black-hole': { rank: 3, fields: { 'black-hole': true }, victims: 'dependencies', only: 'explore' },
    },
    sweepVariants: SWEEP_VARIANTS,
    docs: {
      does: 'A proxy disturbs the TCP traffic to the nodes. See [links](scenarios.md#links).',
      proof: 'The proxy has changed data or a connection of the project.',
    },
    createExamples: ({ nodes: [first] }) => ({ latency: { nodes: [first], latency: 20 } }),
    findUnsupportedReason: (spec) =>
      spec.predicate !== undefined && predicates === undefined
        ? 'its predicate exists only in the test that has injected it'
        : findProblem(spec),
    create: (spec, { network }) => {
      const about = { kind: 'link', means: inWords(spec), hitsMin: spec.reconnection ? 2 : 1 };
      const seen = new Set<string>();
      const fault = offered(network?.link?.(about, conditionsOf(spec, predicates, seen)));
      const evidence: Fault['evidence'] = async (options) => {
        const found = await fault.evidence(options);
        const why =
          seen.size === 0
            ? 'nothing was sent; `from` is who dials'
            : `requests began with ${[...seen].join(', ')}`;
        return found.ok ? found : withChecks(found, [{ claim: `${about.means}; ${why}`, holds: false }]);
      };
      return {
        name: 'link',
        means: about.means,
        inject: (options) => fault.inject(options),
        evidence,
        lift: () => fault.lift(),
        heal: (options) => fault.heal(options),
      };
    },
  };
}

export const link = linkWith();

/** All links of the fault share one count of requests. @param seen gets the first words of some requests */
export function conditionsOf(
  spec: LinkSpec,
  predicates?: Predicates,
  seen = new Set<string>(),
): LinkConditionSelector {
  const action = actionOf(spec);
  const aim = action && aimed(action, spec, predicates);
  const decide: LinkCondition['decide'] = async (request) => {
    if (seen.size < WORDS_SHOWN) seen.add(/\b[a-z]{3,20}\b/i.exec(request.text)?.[0] ?? 'no word');
    return aim?.(request) ?? null;
  };
  const condition = action === null ? toxicOf(spec) : { fresh: spec.fresh, decide };
  return ({ from, to, role }) =>
    spec.nodes.includes(to) && (spec.from?.includes(from) ?? true) && coversPort(spec, role)
      ? condition
      : null;
}

function toxicOf(options: Options): LinkCondition {
  const { on, latency, jitter: jitterMs, rate, slice, reset } = options;
  return {
    only: on && directionOf(on),
    latencyMs: options['black-hole'] ? FOR_EVER_MS : latency,
    jitterMs,
    rate,
    slice,
    reset,
    closeAfter: options['close-after'],
    slowCloseMs: options['slow-close'],
  };
}

function actionOf({ lose, delay, status, on = 'request' }: Options): Action | null {
  if (lose !== undefined) return { at: directionOf(lose), do: lose === 'half-response' ? 'halve' : 'lose' };
  if (delay !== undefined) return { at: directionOf(on), do: 'delay', ms: delay };
  return status === undefined ? null : { at: directionOf(on), do: 'replace', status };
}

function aimed(
  action: Action,
  options: Options,
  predicates?: Predicates,
): (request: Request) => Promise<Action | null> {
  // So a status is never written into another protocol, or into TLS.
  const { match, http = options.status === undefined ? undefined : '* /*', predicate, first = 1 } = options;
  const patterns = [match, http && requestLineOf(http)].flatMap((source) =>
    source ? new RegExp(source, 's') : [],
  );
  let left = first === 'all' ? Infinity : first;
  let isReconnectionDue = options.reconnection === true;
  return async ({ text, bytes, index }) => {
    if (left === 0 && index === 0 && isReconnectionDue) {
      isReconnectionDue = false;
      return { at: 'toTarget', do: 'lose' };
    }
    if (left === 0 || bytes !== (options.bytes ?? bytes) || !patterns.every((pattern) => pattern.test(text)))
      return null;
    const isMeant = predicate === undefined || (await predicates?.(predicate, text));
    // Another request may have taken the last turn meanwhile.
    if (isMeant !== true || left === 0) return null;
    left -= 1;
    return action;
  };
}

function requestLineOf(http: string): string {
  const literal = http.replaceAll(/[$()+.?[\\\]^{|}]/g, '\\$&').replaceAll('*', '\\S*');
  return `^${literal}(\\?\\S*)? HTTP/1\\.[01]\\r\\n`;
}

function directionOf(leg: string): Action['at'] {
  return leg === 'request' ? 'toTarget' : 'toDialler';
}

function findProblem(options: Readonly<Record<string, unknown>>): string | null {
  const [effect, ...more] = effectsOf(options);
  const has = (name: string): boolean => options[name] !== undefined;
  if (effect === undefined || more.length > 0)
    return `a link takes exactly one of ${Object.keys({ ...OF_DATA, ...OF_MESSAGES }).join(', ')}`;
  const unfit = [
    ...(effect in OF_DATA ? Object.keys(AIM) : []),
    ...(effect === 'latency' ? [] : ['jitter']),
    ...(effect === 'reset' || effect === 'lose' ? ['on'] : []),
  ].find(has);
  return unfit === undefined ? null : `\`${effect}\` takes no \`${unfit}\``;
}

function effectsOf(options: Readonly<Record<string, unknown>>): readonly string[] {
  return Object.keys({ ...OF_DATA, ...OF_MESSAGES }).filter((name) => options[name] !== undefined);
}

function sourcesOf(name: string, { services, nodes: names }: Layout): readonly string[] {
  return services.get(name) ?? (name === TEST || names.includes(name) ? [name] : []);
}

function inWords({ nodes: to, from, ...options }: LinkSpec): string {
  const given = Object.entries(options).filter(([name]) => name in OPTIONS);
  const words = given.map(([name, value]) => `${name} ${JSON.stringify(value)}`);
  return `a proxy from ${from?.join(', ') ?? 'all'} to ${to.join(', ')}: ${words.join(', ')}`;
}

function isPattern(source: string): boolean {
  try {
    return Boolean(new RegExp(source, 's'));
  } catch {
    return false;
  }
}
