/**
 * Defines the variants of faults that the searches for failures try. A variant is a kind of fault with fixed options,
 * such as "the link loses a response". Each kind of fault declares its own variants, so the searches need no list of
 * faults.
 *
 * The `explore` command and the scenario `random` combine variants at random. The `sweep` command tries each variant
 * systematically at every fault point (such as a message or a service) of a recorded run.
 */
import { SERVER_ERRORS } from './wire-protocol.ts';

/** A step as a scenario file contains it, such as `{ freeze: 'leader', for: '6s' }`. */
export type StepFields = Readonly<Record<string, unknown>>;

interface Variant {
  /** The key that names the fault in a step, such as `freeze`. Default: the name of the kind of fault. */
  readonly verb?: string;
  /** The options that the variant adds to the step. */
  readonly fields?: object;
  /**
   * Variants with a lower rank are tried first, in case the time runs out. The built-in ranks go from 1 to 40, and
   * reflect how often a variant has revealed bugs in other systems, for the time that it takes. Default: after all
   * variants that have a rank.
   */
  readonly rank?: number;
}

/** A variant for `explore` and the scenario `random`. Its fault must not destroy data that was flushed to disk. */
export interface ExploreVariant extends Variant {
  /**
   * The nodes that the variant hits.
   *
   * - A list of roles, such as `['leader']`, selects among the replicas of a group of three or more. Nodes outside such
   *   a group are hit one at a time.
   * - `'dependencies'` selects only the nodes that other nodes connect to, such as a database.
   */
  readonly victims: readonly string[] | 'dependencies';
  /**
   * Whether the variant applies only to a group of three or more replicas, as a ring partition does. Default: false.
   */
  readonly needsReplicas?: boolean;
  /**
   * Restricts the variant to one of the two searches. Default: both searches use it. The choice depends on when the lab
   * can prove that the fault took effect.
   *
   * - Use `explore` if the proof needs a certain kind of traffic. `random` requires a proof for every fault.
   * - Use `random` if a simultaneous fault would spoil the proof. `explore` may overlap any two variants.
   */
  readonly only?: 'explore' | 'random';
}

/**
 * The kinds of fault point:
 *
 * - `message`: A type of message from one service to another.
 * - `syscall`: A system call on a file.
 * - `service`: One replica of a service.
 * - `link`: All connections from other services to one service.
 * - `start-up`: A message, a write or a dependency of a service that starts for the first time.
 * - `race`: A writing HTTP request, or two of them on one resource.
 */
export const POINT_KINDS = ['message', 'syscall', 'service', 'link', 'start-up', 'race'] as const;
export type PointKind = (typeof POINT_KINDS)[number];

/**
 * What a sweep has observed about a fault point. A variant can require a trait, and so avoid pointless trials.
 *
 * - `response`: The message gets a response.
 * - `complete-response`: That response also ends, unlike a stream of events.
 * - The name of an error, such as `deadlock`: The server may return this error to the message, or on the link.
 * - `http`: The message is an HTTP request to a service that the workload does not call directly.
 * - `credentials`: That HTTP request has a token or an API key.
 * - `first-replica`: The point is the first replica of its service.
 * - `dependency`: Other services, or the other replicas, connect to this service. Only the first replica has this
 *   trait.
 * - `connected`: The service has replicas, or exchanges messages with other services.
 * - `serves-calls`: The service receives HTTP requests, none of which is a poll that it may drop when it stops.
 * - `may-time-out`: A slow response to the message is worth waiting for. The message is a write, a call to another
 *   party, or the most frequent read on its link.
 * - `main-call`: The message is a mail, or one of the first few types of HTTP request on its link.
 * - `delivery`: A broker delivers the message again if the connection closes before its acknowledgement.
 * - `outside`: The message is a call to another party than a database: HTTP, an encrypted message, or any to a mock.
 * - `follows-call`: The message is usually its sender's first write after a mail or an unsafe HTTP request.
 * - `polling`: The service keeps sending the same message, whatever the workload does.
 * - `distinct`: No two such messages were equal, so that an equal one is a retry.
 * - `may-not-recur`: The message was seen only on a new connection, and is not known to be part of a handshake.
 * - `error-path`: The message occurs only during or after another fault.
 * - `internal`: The link's connections come from other services, and not only from the workload.
 * - `failed-in-recording`: The project failed after the lab had closed the link's connections, or had observed the
 *   service's start.
 * - `write`: The message changes data or commits a transaction, or the starting service writes to a file.
 * - `late-dependency`: The starting service needs another service.
 * - `copied`, `paired`: The request races with a copy of itself, or with another request.
 * - `from-workload`: The workload itself sends the copied request.
 */
export const POINT_TRAITS = [
  'response',
  'complete-response',
  ...SERVER_ERRORS,
  'http',
  'credentials',
  'first-replica',
  'dependency',
  'connected',
  'serves-calls',
  'may-time-out',
  'main-call',
  'delivery',
  'outside',
  'follows-call',
  'polling',
  'distinct',
  'may-not-recur',
  'error-path',
  'internal',
  'failed-in-recording',
  'write',
  'late-dependency',
  'copied',
  'paired',
  'from-workload',
] as const;
export type PointTrait = (typeof POINT_TRAITS)[number];

/**
 * The duration of a long fault. It exceeds the usual retry budgets, leases and session timeouts, most of which are at
 * most 30 s. Raising it lengthens every long trial by the same time.
 */
export const LONG_FAULT_MS = 45_000;

/** How long a sweep waits where a sound project may need a minute, which is the timeout of nginx and many clients. */
export const LONG_WAIT_MS = 70_000;

/** A variant that `sweep` tries once at each fault point of one kind. */
export interface SweepVariant extends Variant {
  /** The kind of fault point at which the variant is tried. */
  readonly point: PointKind;
  /** The variant is tried only at points that have this trait. Default: at all points of its kind. */
  readonly needs?: PointTrait;
  /** Completes the sentence "The check fails if …". */
  readonly description: string;
  /** How long the fault lasts. By default, it ends as soon as the lab has proven that it took effect. */
  readonly holdMs?: number;
  /** How long the fault usually lasts if it has no `holdMs`, because it ends by itself. Only estimates use this. */
  readonly typicalMs?: number;
  /** Whether the variant is also tried as a second fault, at the messages that a first fault causes. Default: false. */
  readonly followsErrorPaths?: boolean;
  /**
   * Whether the fault lasts at least as long as the claim `latency` allows a call to take. This reveals a missing
   * timeout.
   */
  readonly outlastsCalls?: boolean;
  /**
   * Whether even a sound system may need a minute to get over the fault, because of its timeouts and its back-off. Such
   * trials run last, and get longer time limits.
   */
  readonly isLong?: boolean;
  /**
   * How often a trial injects the fault in a row. Set this if the effect depends on what the system is doing at that
   * very moment. Default: 1.
   */
  readonly repetitions?: number;
  /**
   * Whether the fault leaves its connection open. Any damage then lasts only as long as that connection, so the trial
   * must not be followed in its run by a fault that closes connections.
   */
  readonly keepsConnection?: boolean;
  /** Whether the fault cannot be undone, so that the project must not be used for another trial. */
  readonly isPermanent?: boolean;
  /**
   * Set if the fault takes effect only if the system behaves in a certain way, which it need not do. The text completes
   * the sentence "The trial does not apply, because …".
   */
  readonly inapplicableReason?: string;
  /**
   * The name of the most similar variant. If the system fails with this variant but passes with the similar one, the
   * difference between the two variants is the cause of the failure.
   */
  readonly contrast?: string;
}

/** Returns whether a sweep tries the variant at the point. */
export function isApplicable(
  variant: SweepVariant,
  { kind, traits }: { readonly kind: PointKind; readonly traits: readonly PointTrait[] },
): boolean {
  if (traits.includes('error-path') && variant.followsErrorPaths !== true) return false;
  return kind === variant.point && (variant.needs === undefined || traits.includes(variant.needs));
}

/** A declared variant, completed with its name, its verb and the kind of fault that declares it. */
export type ListedVariant<DeclaredVariant, Kind> = DeclaredVariant & {
  readonly name: string;
  readonly verb: string;
  readonly kind: Kind;
};

/**
 * Returns all variants by name, in the order of their ranks. If two kinds of fault have the same name, the later one
 * wins.
 * @param getDeclaredVariants returns the variants that a kind of fault declares for the calling search
 */
export function listVariants<Kind extends { readonly name: string }, DeclaredVariant extends Variant>(
  kinds: readonly Kind[],
  getDeclaredVariants: (kind: Kind) => Readonly<Record<string, DeclaredVariant>> | undefined,
): ReadonlyMap<string, ListedVariant<DeclaredVariant, Kind>> {
  const kindsByName = new Map(kinds.map((kind) => [kind.name, kind]));
  const variants = [...kindsByName.values()].flatMap((kind) => {
    const declaredVariants = Object.entries(getDeclaredVariants(kind) ?? {});
    return declaredVariants.map(([name, variant]) => ({
      ...variant,
      name,
      verb: variant.verb ?? kind.name,
      kind,
    }));
  });

  const getRank = (variant: Variant): number => variant.rank ?? Number.MAX_SAFE_INTEGER;
  variants.sort((a, b) => getRank(a) - getRank(b));
  return new Map(variants.map((variant) => [variant.name, variant]));
}
