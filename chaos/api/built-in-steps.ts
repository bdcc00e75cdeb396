// This file is generated from the schemas of the faults. Do not edit it by hand.
// To change it, edit a schema and run `npm run docs`.
import type { Duration, NodeSelector } from './step-values.ts';

export interface StepTiming {
  /**
   * The step waits until the system has recovered from all earlier faults, and then for this long. Default: 2s.
   */
  readonly after?: Duration;
  /**
   * The step starts this long after the system last recovered from its faults. Unlike with `after`, the step does not wait for earlier faults to end, so faults can overlap.
   */
  readonly at?: Duration;
  /**
   * The fault is in place before the previous step begins, and lasts at least until that step has ended. A fault on a request thus hits what the previous fault causes, such as a retry or a refund.
   */
  readonly with?: 'previous';
  /**
   * How long the fault lasts. A crash has no duration.
   */
  readonly for?: Duration;
  /**
   * @default 1
   */
  readonly times?: number;
  /**
   * The time between the starts of two repetitions. By default, each waits until the system has recovered.
   */
  readonly every?: Duration;
}

export type BuiltInStep =
  | IsolateStep
  | BridgeStep
  | HalvesStep
  | RingStep
  | MeshStep
  | LossStep
  | LatencyStep
  | LinkStep
  | RaceStep
  | HalfOpenStep
  | DnsStep
  | KillStep
  | StopStep
  | CrashStep
  | FreezeStep
  | RestartStep
  | RestartElsewhereStep
  | ClockStep
  | CpuHogStep
  | DiskFullStep
  | PowerLossStep
  | SyscallStep
  | StartUpStep
  | CorruptStep
  | BackupStep
  | RestoreStep
  | WipeStep;

interface IsolateStep {
  readonly isolate: NodeSelector;
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
  /**
   * @default "drop"
   */
  readonly how?: 'drop' | 'reset';
  /**
   * `in` drops only packets to the selected nodes, and `out` only packets from them. By default, both directions are cut.
   */
  readonly direction?: 'in' | 'out';
}

interface BridgeStep {
  readonly bridge: NodeSelector;
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
  /**
   * @default "drop"
   */
  readonly how?: 'drop' | 'reset';
}

interface HalvesStep {
  readonly halves: 'all';
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
  /**
   * @default "drop"
   */
  readonly how?: 'drop' | 'reset';
}

interface RingStep {
  readonly ring: 'all';
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
  /**
   * @default "drop"
   */
  readonly how?: 'drop' | 'reset';
}

interface MeshStep {
  readonly mesh: 'all';
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
  /**
   * @default "drop"
   */
  readonly how?: 'drop' | 'reset';
}

interface LossStep {
  readonly loss: NodeSelector;
  /**
   * This percentage of the packets that reach the selected nodes is dropped.
   *
   * @default 20
   */
  readonly percent?: number;
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
}

interface LatencyStep {
  readonly latency: NodeSelector;
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
  readonly by?: Duration;
  readonly jitter?: Duration;
}

interface LinkStep {
  readonly link: NodeSelector;
  /**
   * Only connections that these services or nodes open are affected. The name `test` stands for the test process. By default, all connections are affected.
   */
  readonly from?: string | readonly string[];
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
  /**
   * All data is delayed by this duration, including data on connections that are already open.
   */
  readonly latency?: Duration;
  /**
   * Each connection is limited to this many bytes per second.
   */
  readonly rate?: number;
  /**
   * No data arrives until the fault is healed, and neither side gets an error.
   */
  readonly 'black-hole'?: true;
  /**
   * Open and new connections are reset.
   */
  readonly reset?: true;
  /**
   * Each connection is closed after this many further bytes.
   */
  readonly 'close-after'?: number;
  /**
   * Data arrives in pieces of this many bytes.
   */
  readonly slice?: number;
  /**
   * When one side closes a connection, the other side sees the close only after this duration.
   */
  readonly 'slow-close'?: Duration;
  /**
   * A database refuses writes as read-only on the connections that are open, even after the step has ended. New connections can write.
   */
  readonly failover?: true;
  /**
   * The request, the response or the second half of the response is lost, and the connection is closed. With `connection`, the response arrives, and the connection is closed right after it, or right after a one-way message that `request` names.
   */
  readonly lose?: 'request' | 'response' | 'half-response' | 'connection';
  /**
   * The request or its response is delayed by this duration.
   */
  readonly delay?: Duration;
  /**
   * The response is held back until the client closes the connection, but at most for this duration. The step waits for that.
   */
  readonly hold?: Duration;
  /**
   * The proxy responds to an HTTP request with this status code.
   */
  readonly status?: number;
  /**
   * A database does not execute the request, and returns this error. Only requests to which a real server could return the error are affected.
   */
  readonly error?:
    | 'deadlock'
    | 'serialization-failure'
    | 'cancelled'
    | 'read-only'
    | 'loading'
    | 'too-many-connections';
  /**
   * The delay deviates from `latency` by at most this duration.
   */
  readonly jitter?: Duration;
  /**
   * For most effects, this is the direction that the fault affects (default: both). For `delay` and `status`, it is the moment at which the fault acts: before the server handles the request (`request`, the default) or afterwards (`response`).
   */
  readonly on?: 'request' | 'response';
  /**
   * The step waits this long for traffic that the fault affects. The default is 11s.
   */
  readonly within?: Duration;
  /**
   * Only requests with this name are affected, such as `INSERT INTO orders` or `BLMOVE`.
   */
  readonly request?: string;
  /**
   * Only requests whose first 8 KiB match this regular expression are affected.
   */
  readonly match?: string;
  /**
   * Only HTTP requests with this method and path are affected. A `*` matches any text, and a `•` one character.
   */
  readonly http?: string;
  /**
   * Only requests of this size in bytes are affected. The link's TLS then stays unopened.
   */
  readonly bytes?: number;
  /**
   * Only requests are affected that are equal to an earlier request during this fault.
   */
  readonly retry?: true;
  /**
   * An effect on a response skips the HTTP responses that have the status of an error.
   */
  readonly accepted?: true;
  /**
   * Open connections are closed first, so that clients repeat their handshakes.
   */
  readonly fresh?: true;
  /**
   * When the selected request has been lost, the first request of the next connection is lost too.
   */
  readonly reconnection?: true;
  /**
   * The test API sets this ID when `match` is a function. Do not set it yourself.
   */
  readonly predicate?: number;
  /**
   * The fault affects this many of the matching requests. The default is 1.
   */
  readonly first?: number | 'all';
}

interface RaceStep {
  readonly race: NodeSelector;
  /**
   * Only requests from these services are copied. `test` is the workload.
   */
  readonly from?: string | readonly string[];
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
  /**
   * The method and the path of the request. A `*` matches one segment.
   */
  readonly http: string;
  /**
   * Only requests are copied whose body and query have exactly these fields.
   *
   * @maxItems 100
   */
  readonly fields?: readonly string[];
  /**
   * The request races with this other request on the same resource, and not with a copy of itself.
   */
  readonly against?: string;
  /**
   * This many copies are sent at once.
   */
  readonly burst?: number;
  /**
   * The step waits this long for each such request. The default is 11s.
   */
  readonly within?: Duration;
}

interface HalfOpenStep {
  readonly 'half-open': NodeSelector;
  /**
   * Only connections that these services or nodes have opened are affected. The default is all other nodes.
   */
  readonly from?: string | readonly string[];
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
}

interface DnsStep {
  readonly dns: NodeSelector;
}

interface KillStep {
  readonly kill: NodeSelector;
}

interface StopStep {
  readonly stop: NodeSelector;
}

interface CrashStep {
  readonly crash: NodeSelector;
}

interface FreezeStep {
  readonly freeze: NodeSelector;
  /**
   * `sigstop` sends SIGSTOP, and `cgroup` uses the cgroup freezer. The default is `cgroup` if the node supports it.
   */
  readonly how?: 'sigstop' | 'cgroup';
}

interface RestartStep {
  readonly restart: NodeSelector;
  /**
   * `sigterm` stops the node gracefully, and `sigkill` kills it.
   */
  readonly how: 'sigterm' | 'sigkill';
}

interface RestartElsewhereStep {
  readonly 'restart-elsewhere': NodeSelector;
}

interface ClockStep {
  readonly clock: NodeSelector;
  /**
   * The wall clock jumps by this many milliseconds. A negative value sets the clock back.
   */
  readonly jumpMs: number;
  /**
   * The clock runs too fast by this many parts per million. A negative value slows the clock down.
   */
  readonly driftPpm: number;
}

interface CpuHogStep {
  readonly 'cpu-hog': NodeSelector;
  /**
   * This many CPU-intensive processes run next to each selected node.
   */
  readonly hogs: number;
}

interface DiskFullStep {
  readonly 'disk-full': NodeSelector;
}

interface PowerLossStep {
  readonly 'power-loss': NodeSelector;
}

interface SyscallStep {
  readonly syscall: NodeSelector;
  readonly call:
    | 'write'
    | 'writev'
    | 'pwrite64'
    | 'pwritev'
    | 'fsync'
    | 'fdatasync'
    | 'rename'
    | 'renameat'
    | 'renameat2';
  /**
   * The fault affects calls on the file with this path inside the node. A `*` matches any part of a name.
   */
  readonly file: string;
  /**
   * `kill` kills the node during the system call. `EIO` and `ENOSPC` make the call fail with that error.
   *
   * @default "kill"
   */
  readonly how?: 'kill' | 'EIO' | 'ENOSPC';
}

interface StartUpStep {
  readonly 'start-up': NodeSelector;
  /**
   * The first matching request to this service gets the effect `lose` or `status`.
   */
  readonly to?: string;
  /**
   * This service is down while the selected service starts.
   */
  readonly late?: string;
  /**
   * the names of the ports that the fault affects; default: all ports
   *
   * @minItems 1
   * @maxItems 32
   */
  readonly ports?: readonly string[];
  /**
   * Only requests with this name are affected, such as `INSERT INTO orders` or `BLMOVE`.
   */
  readonly request?: string;
  /**
   * Only requests whose first 8 KiB match this regular expression are affected.
   */
  readonly match?: string;
  /**
   * Only HTTP requests with this method and path are affected. A `*` matches any text, and a `•` one character.
   */
  readonly http?: string;
  /**
   * Only requests of this size in bytes are affected. The link's TLS then stays unopened.
   */
  readonly bytes?: number;
  /**
   * The request, the response or the second half of the response is lost, and the connection is closed. With `connection`, the response arrives, and the connection is closed right after it, or right after a one-way message that `request` names.
   */
  readonly lose?: 'request' | 'response' | 'half-response' | 'connection';
  /**
   * The proxy responds to an HTTP request with this status code.
   */
  readonly status?: number;
  /**
   * The request is one that the service sends after the set-up, when the clients make their first calls.
   */
  readonly during?: 'first-calls';
  /**
   * The starting service is killed during this system call on `file`.
   */
  readonly call?:
    | 'write'
    | 'writev'
    | 'pwrite64'
    | 'pwritev'
    | 'fsync'
    | 'fdatasync'
    | 'rename'
    | 'renameat'
    | 'renameat2';
  /**
   * The fault affects calls on the file with this path inside the node. A `*` matches any part of a name.
   */
  readonly file?: string;
  /**
   * The service `late` is down for this long. The default is 15s.
   */
  readonly by?: Duration;
}

interface CorruptStep {
  readonly corrupt: NodeSelector;
  /**
   * The largest file in the state directory that matches this path or pattern is damaged. By default, every file matches.
   */
  readonly file?: string;
  /**
   * `torn` truncates the file, `flipped` flips one bit, and `zeroed` overwrites the first 4 KiB with zeros.
   */
  readonly how: 'torn' | 'flipped' | 'zeroed';
  /**
   * This seed determines the position of the damage in the file.
   */
  readonly seed: number;
}

interface BackupStep {
  readonly backup: NodeSelector;
}

interface RestoreStep {
  readonly restore: NodeSelector;
}

interface WipeStep {
  readonly wipe: NodeSelector;
}
