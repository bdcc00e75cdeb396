/**
 * Defines the fault `link`, which uses a TCP proxy to disturb the traffic to the selected nodes.
 *
 * Each fault has exactly one effect. A data effect, such as `latency`, applies to all data on the connections. A
 * message effect, such as `lose`, applies only to the requests that match the fault's filters, or to their responses.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import type { Network } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import { coversPort, nodesSchema, portsSchema } from '../core/fault-spec.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import type { Fault } from '../core/fault.ts';
import { DEFAULT_HIT_LIMIT_MS, FOREVER_MS, TEST_PROCESS } from '../core/link.ts';
import type { ProxyAction, LinkCondition, LinkConditionSelector, ProxiedRequest } from '../core/link.ts';
import { createFaultVerb } from '../core/scenario/verb.ts';
import type { Verb } from '../core/scenario/verb.ts';
import { Duration } from '../core/util/files.ts';
import { SERVER_ERRORS } from '../core/wire-protocol.ts';
import { SWEEP_VARIANTS } from './link-variants.ts';
import { CONTENT_FILTERS, createRequestTest } from './parts/request-filters.ts';
import { requireCapability } from './parts/required-capability.ts';
import { findSourceProblem, resolveSources, SourceNames } from './parts/link-sources.ts';
import { addEvidenceChecks } from './parts/fault-extension.ts';

/** If a fault has had no effect, its error lists the names or first words of the observed requests, up to this many. */
const MAX_SAMPLED_WORDS = 8;
/** How long a fault waits for a reconnection. A client whose pool has spare connections may never make one. */
const RECONNECTION_LIMIT_MS = 5_000;

// NaN, which stands for a malformed duration, passes this check because `Duration` already reports it.
const PositiveDuration = Duration.refine((ms) => Number.isNaN(ms) || ms >= 1, 'must be at least 1ms');
const ByteCount = z.int().min(1).max(Number.MAX_SAFE_INTEGER);

/** The effects that apply to all data of a connection. */
const DATA_EFFECTS = {
  latency: PositiveDuration.optional().describe(
    'All data is delayed by this duration, including data on connections that are already open.',
  ),
  rate: ByteCount.optional().describe('Each connection is limited to this many bytes per second.'),
  'black-hole': z
    .literal(true)
    .optional()
    .describe('No data arrives until the fault is healed, and neither side gets an error.'),
  reset: z.literal(true).optional().describe('Open and new connections are reset.'),
  'close-after': z
    .int()
    .min(0)
    .optional()
    .describe('Each connection is closed after this many further bytes.'),
  slice: ByteCount.optional().describe('Data arrives in pieces of this many bytes.'),
  'slow-close': PositiveDuration.optional().describe(
    'When one side closes a connection, the other side sees the close only after this duration.',
  ),
  failover: z
    .literal(true)
    .optional()
    .describe(
      'A database refuses writes as read-only on the connections that are open, even after the step has ended. New ' +
        'connections can write.',
    ),
};

/** The effects that apply to single requests or responses. */
const MESSAGE_EFFECTS = {
  lose: z
    .enum(['request', 'response', 'half-response', 'connection'])
    .optional()
    .describe(
      'The request, the response or the second half of the response is lost, and the connection is closed. ' +
        'With `connection`, the response arrives, and the connection is closed right after it, or right after a ' +
        'one-way message that `request` names.',
    ),
  delay: PositiveDuration.optional().describe('The request or its response is delayed by this duration.'),
  hold: PositiveDuration.optional().describe(
    'The response is held back until the client closes the connection, but at most for this duration. The step ' +
      'waits for that.',
  ),
  status: z
    .int()
    .min(200)
    .max(599)
    .optional()
    .describe('The proxy responds to an HTTP request with this status code.'),
  error: z
    .enum(SERVER_ERRORS)
    .optional()
    .describe(
      'A database does not execute the request, and returns this error. Only requests to which a real server could ' +
        'return the error are affected.',
    ),
};

/** What the proxy does for each value of the option `lose`. */
const ACTIONS_BY_LOSS = {
  request: { at: 'toTarget', do: 'lose' },
  response: { at: 'toDialler', do: 'lose' },
  'half-response': { at: 'toDialler', do: 'halve' },
  connection: { at: 'toDialler', do: 'close' },
} as const satisfies Record<string, ProxyAction>;

/** The options that select the requests to which a message effect applies. */
const REQUEST_FILTERS = {
  ...CONTENT_FILTERS,
  retry: z
    .literal(true)
    .optional()
    .describe('Only requests are affected that are equal to an earlier request during this fault.'),
  accepted: z
    .literal(true)
    .optional()
    .describe('An effect on a response skips the HTTP responses that have the status of an error.'),
  fresh: z
    .literal(true)
    .optional()
    .describe('Open connections are closed first, so that clients repeat their handshakes.'),
  reconnection: z
    .literal(true)
    .optional()
    .describe(
      'When the selected request has been lost, the first request of the next connection is lost too.',
    ),
  predicate: z
    .int()
    .min(0)
    .optional()
    .describe('The test API sets this ID when `match` is a function. Do not set it yourself.'),
  first: z
    .union([z.int().min(1), z.literal('all')], 'must be a whole number of at least 1, or "all"')
    .optional()
    .describe('The fault affects this many of the matching requests. The default is 1.'),
};

/** The options that have the same schema in a scenario file and in a stored schedule. */
const OPTIONS = {
  ports: portsSchema,
  ...DATA_EFFECTS,
  ...MESSAGE_EFFECTS,
  jitter: Duration.optional().describe('The delay deviates from `latency` by at most this duration.'),
  on: z
    .enum(['request', 'response'])
    .optional()
    .describe(
      'For most effects, this is the direction that the fault affects (default: both). ' +
        'For `delay` and `status`, it is the moment at which the fault acts: before the ' +
        'server handles the request (`request`, the default) or afterwards (`response`).',
    ),
  within: PositiveDuration.optional().describe(
    `The step waits this long for traffic that the fault affects. The default is ${DEFAULT_HIT_LIMIT_MS / 1_000}s.`,
  ),
  ...REQUEST_FILTERS,
};

/** The schemas of all options of the fault: the nodes at both ends of the connections, and the `OPTIONS` above. */
export const LINK_FIELDS = {
  nodes: nodesSchema,
  from: nodesSchema
    .optional()
    .describe(
      `Only connections that these nodes open are affected. The name \`${TEST_PROCESS}\` ` +
        'stands for the test process. By default, all connections are affected.',
    ),
  ...OPTIONS,
};

type LinkSpec = InferSpec<typeof LINK_FIELDS>;
type LinkOptions = z.output<z.ZodObject<typeof OPTIONS>>;

/**
 * Calls a function that a test has passed as `match`, and resolves to whether that function selects the request. The
 * function lives in the test's process, so a fault refers to it by an ID. The promise never rejects.
 */
export type PredicateEvaluator = (predicateId: number, requestText: string) => Promise<boolean>;

export interface LinkFaultHooks {
  readonly evaluatePredicate?: PredicateEvaluator | undefined;
  /** A message effect lets all requests pass while this returns false. Default: the effect applies at once. */
  readonly isArmed?: () => boolean;
}

/** The verb (a keyword of scenario files) for this fault. Its option `from` also accepts the names of services. */
const LINK_VERB: Verb = {
  ...createFaultVerb(
    {
      from: SourceNames.describe(
        `Only connections that these services or nodes open are affected. The name \`${TEST_PROCESS}\` ` +
          'stands for the test process. By default, all connections are affected.',
      ),
      ...OPTIONS,
    },
    // Converts a step of a scenario file to the fault's options, in which `from` lists only nodes and the test process.
    (nodeNames, { from, ...options }, { layout }) => {
      const destination = { kind: 'link', nodes: nodeNames };
      return { ...destination, ...resolveSources(from, layout), ...options };
    },
  ),
  findProblem: (stepFields, layout) =>
    findSourceProblem(SourceNames.parse(stepFields['from']), layout) ?? findOptionsProblem(stepFields),
};

/**
 * Creates the definition of the fault `link`.
 *
 * @param evaluatePredicate Calls the predicates of a running test. It is undefined if no test controls the run.
 */
export function createLinkFaultKind(evaluatePredicate?: PredicateEvaluator): FaultKind<LinkSpec> {
  return {
    name: 'link',
    label: (spec) => `link: ${findVariantName(spec) ?? listChosenEffects(spec).join()}`,
    fields: LINK_FIELDS,
    needs: 'link',
    verbs: { link: LINK_VERB },
    // The command `explore` tries these variants when it generates random faults to search for bugs. It injects them
    // into `dependencies`, which are the nodes that other nodes connect to, such as a database.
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
      does: 'Disturbs the TCP traffic to the nodes with a proxy. See [links](scenarios.md#links).',
      proof: "The proxy has affected the project's data or one of its connections.",
    },
    createExamples: (layout) => ({ latency: { nodes: [layout.nodes[0]], latency: 20 } }),
    findUnsupportedReason: (spec) => {
      const isPredicateUnavailable = spec.predicate !== undefined && evaluatePredicate === undefined;
      if (isPredicateUnavailable)
        return (
          'this fault selects requests with a `match` function, which exists only in the test that ' +
          'injected the fault. Run that test again, or use a regular expression for `match`'
        );
      return findOptionsProblem(spec);
    },
    create: (spec, { network }) => createLinkFault(spec, network, { evaluatePredicate }),
  };
}

export const link = createLinkFaultKind();

/** Creates the network's link fault, and extends its evidence with a hint for the case that it has had no effect. */
export function createLinkFault(
  spec: LinkSpec,
  network: Network | undefined,
  hooks: LinkFaultHooks = {},
): Fault {
  const description = describeLinkSpec(spec);
  // A hit is one occasion on which the fault affects traffic. With `reconnection`, the fault must hit twice: the
  // selected request, and the first request of the next connection.
  const minHits = spec.reconnection ? 2 : 1;
  const waitMs = spec.within ?? (spec.reconnection ? RECONNECTION_LIMIT_MS : DEFAULT_HIT_LIMIT_MS);
  const summary = { kind: 'link', mechanism: description, minHits, hitLimitMs: waitMs + (spec.hold ?? 0) };
  const sampledWords = new Set<string>();
  const fault = requireCapability(
    network?.link?.(summary, createLinkConditionSelector(spec, hooks, sampledWords)),
  );

  return {
    name: 'link',
    mechanism: description,
    inject: (options) => fault.inject(options),
    collectEvidence: async (options) => {
      const evidence = await fault.collectEvidence(options);
      if (evidence.ok) return evidence;

      // Showing which requests the proxy has seen helps the user to correct a filter that matches nothing.
      const hint =
        sampledWords.size === 0
          ? 'the proxy saw no request. Check that the workload uses this link, and ' +
            'that `from` names the side that opens the connection'
          : "check the fault's filters against the traffic: the observed " +
            `requests were like ${[...sampledWords].join(', ')}`;
      return addEvidenceChecks(evidence, [{ claim: `${description}; ${hint}`, holds: false }]);
    },
    // `lift` only removes the fault. `heal` also collects evidence that the fault is gone.
    lift: () => fault.lift(),
    heal: (options) => fault.heal(options),
  };
}

/**
 * Creates a function that returns the condition (the disturbance) that the proxy must apply to a given link, or null if
 * the fault does not affect that link. All affected links share one counter for the option `first`.
 *
 * @param sampledWords An output parameter, to which the name or the first word of each request is added until it holds
 *   `MAX_SAMPLED_WORDS` words.
 */
export function createLinkConditionSelector(
  spec: LinkSpec,
  { evaluatePredicate, isArmed = () => true }: LinkFaultHooks = {},
  sampledWords = new Set<string>(),
): LinkConditionSelector {
  const action = findMessageAction(spec);
  let condition: LinkCondition;
  if (action === null) {
    condition = createDataCondition(spec);
  } else {
    const { decideAction, ...callbacks } = createRequestDecider(action, spec, evaluatePredicate);
    condition = {
      ...callbacks,
      fresh: spec.fresh,
      decideAction: async (request) => {
        if (!isArmed()) return null;
        if (sampledWords.size < MAX_SAMPLED_WORDS)
          sampledWords.add(request.message?.name ?? getFirstWord(request.text));
        return decideAction(request);
      },
    };
  }

  return ({ from, to, role }) => {
    const isSourceSelected = spec.from === undefined || spec.from.includes(from);
    const isAffected = spec.nodes.includes(to) && isSourceSelected && coversPort(spec, role);
    return isAffected ? condition : null;
  };
}

/** Returns the first word of 3 to 20 letters in a request, such as `POST` or `INSERT`. */
function getFirstWord(requestText: string): string {
  const wordMatch = /\b[a-z]{3,20}\b/i.exec(requestText);
  return wordMatch?.[0] ?? '(no readable text)';
}

/** Converts the options of a data effect to the condition that the proxy applies to all data of a link. */
function createDataCondition(options: LinkOptions): LinkCondition {
  return {
    only: options.on === undefined ? undefined : toDirection(options.on),
    latencyMs: options['black-hole'] ? FOREVER_MS : options.latency,
    jitterMs: options.jitter,
    rate: options.rate,
    slice: options.slice,
    reset: options.reset,
    closeAfter: options['close-after'],
    slowCloseMs: options['slow-close'],
    lastingError: options.failover ? 'read-only' : undefined,
  };
}

/** Returns what the proxy does to a selected request or its response, or null if the options have no message effect. */
function findMessageAction(options: LinkOptions): ProxyAction | null {
  const { lose, delay, hold, status, error } = options;
  if (lose !== undefined) return ACTIONS_BY_LOSS[lose];
  if (error !== undefined) return { at: 'toTarget', do: 'fail', error };
  if (hold !== undefined) return { at: 'toDialler', do: 'hold', ms: hold };

  const direction = toDirection(options.on ?? 'request');
  if (delay !== undefined) return { at: direction, do: 'delay', ms: delay };
  if (status !== undefined) return { at: direction, do: 'replace', status };
  return null;
}

/**
 * Creates the function that the proxy calls for each request. That function resolves to `action` for the first requests
 * that match the filters in `options`, and to null for a request that must pass undisturbed.
 */
function createRequestDecider(
  action: ProxyAction,
  options: LinkOptions,
  evaluatePredicate?: PredicateEvaluator,
): Required<Pick<LinkCondition, 'decideAction'>> & Pick<LinkCondition, 'onResponse'> {
  const { predicate: predicateId, first: maxHits = 1 } = options;
  const passesFilters = createRequestTest(options);
  const seenRequests = new Set<string>();
  let remainingHits = maxHits === 'all' ? Infinity : maxHits;
  let shouldLoseReconnection = options.reconnection === true;
  const sparesRefusal = options.accepted === true && action.at === 'toDialler';
  const selectedRequests = new Set<string>();

  const onResponse: LinkCondition['onResponse'] = ({ connection, index, status = 0 }) => {
    if (selectedRequests.delete(`${connection} ${index}`) && status >= 400) remainingHits += 1;
  };
  const decideAction = async (request: ProxiedRequest): Promise<ProxyAction | null> => {
    const { text, connection, index, message } = request;
    // After the last hit, only the option `reconnection` can still affect a request.
    if (remainingHits === 0) {
      const isFirstOnConnection = index === 0;
      if (!isFirstOnConnection || !shouldLoseReconnection) return null;

      shouldLoseReconnection = false;
      return { at: 'toTarget', do: 'lose' };
    }

    if (!passesFilters(request) || !canTakeEffect(options, message)) return null;
    const lacksResponse = request.isOneWay === true && action.at === 'toDialler';
    if (lacksResponse && (action.do !== 'close' || options.request === undefined)) return null;

    if (options.retry === true) {
      const fingerprint = hash('sha256', text);
      const isRetry = seenRequests.has(fingerprint);
      seenRequests.add(fingerprint);
      if (!isRetry) return null;
    }

    if (predicateId !== undefined) {
      const isSelected = await evaluatePredicate?.(predicateId, text);
      if (isSelected !== true) return null;
      // Another request may have used up the last hit while the predicate was running.
      if (remainingHits === 0) return null;
    }

    remainingHits -= 1;
    if (lacksResponse) return { at: 'toTarget', do: 'close' };
    if (!sparesRefusal) return action;

    selectedRequests.add(`${connection} ${index}`);
    return { ...action, sparesRefusal };
  };
  return sparesRefusal ? { decideAction, onResponse } : { decideAction };
}

/** Some effects need a known protocol. An error must never be written into another protocol. */
function canTakeEffect({ status, error }: LinkOptions, message: ProxiedRequest['message']): boolean {
  if (status !== undefined) return message?.isHttp === true;
  return error === undefined || message?.errors.includes(error) === true;
}

/**
 * Returns the direction in which a message travels. A request goes to the server (`toTarget`), and anything else goes
 * back to the client, which has dialled the connection (`toDialler`).
 */
function toDirection(messageType: string): ProxyAction['at'] {
  return messageType === 'request' ? 'toTarget' : 'toDialler';
}

/** Returns an error message if the options do not fit together, or null if they do. */
function findOptionsProblem(options: Readonly<Record<string, unknown>>): string | null {
  const [effect, ...otherEffects] = listChosenEffects(options);
  if (effect === undefined || otherEffects.length > 0)
    return (
      'a link fault needs exactly one of these options: ' +
      `${listEffectNames().join(', ')}. Use a separate step for each effect`
    );

  const forbiddenOptions: string[] = [];
  if (effect in DATA_EFFECTS) forbiddenOptions.push(...Object.keys(REQUEST_FILTERS));
  if (effect !== 'latency') forbiddenOptions.push('jitter');
  if (['reset', 'failover', 'lose', 'hold', 'error'].includes(effect)) forbiddenOptions.push('on');

  const conflictingOption = forbiddenOptions.find((name) => options[name] !== undefined);
  return conflictingOption === undefined
    ? null
    : `\`${effect}\` cannot be combined with \`${conflictingOption}\`. Remove one of the two options`;
}

function listEffectNames(): readonly string[] {
  return [...Object.keys(DATA_EFFECTS), ...Object.keys(MESSAGE_EFFECTS)];
}

/** Returns the names of the effects that are set in the options. Valid options have exactly one. */
function listChosenEffects(options: Readonly<Record<string, unknown>>): readonly string[] {
  return listEffectNames().filter((name) => options[name] !== undefined);
}

/** Returns the name that a sweep has for this fault. If several variants match, the one with the most fields wins. */
function findVariantName(spec: Readonly<Record<string, unknown>>): string | undefined {
  // A variant has its durations as texts, and a spec has them in milliseconds.
  const hasField = ([name, value]: readonly [string, unknown]): boolean =>
    spec[name] === value || (typeof spec[name] === 'number' && spec[name] === Duration.safeParse(value).data);
  const matches = Object.entries(SWEEP_VARIANTS)
    .map(([name, { fields = {} }]) => ({ name, fields: Object.entries(fields) }))
    .filter(({ fields }) => fields.every(hasField));
  return matches.toSorted((first, second) => second.fields.length - first.fields.length)[0]?.name;
}

/** Describes the fault for reports, for example as `a proxy from api to db: lose "response"`. */
function describeLinkSpec(spec: LinkSpec): string {
  const optionEntries = Object.entries(spec).filter(([name]) => name in OPTIONS);
  const optionTexts = optionEntries.map(([name, value]) => `${name} ${JSON.stringify(value)}`);
  const sources = spec.from?.join(', ') ?? 'all';
  return `a proxy from ${sources} to ${spec.nodes.join(', ')}: ${optionTexts.join(', ')}`;
}
