/**
 * The types with which faults describe how a proxy should disturb a link. A link is the TCP traffic from one node, or
 * from the test's own process, to another node. The side that opens a connection is the dialler, and the side that
 * accepts it is the target.
 *
 * The proxy may run as a separate program, so most of these types are sent as JSON.
 */

/** The name of a link's source if the connections come from the code of a test or of a user's module. */
export const TEST_PROCESS = 'test';

/** A latency that is longer than any run. It stands in for Infinity, which JSON cannot represent. */
export const FOREVER_MS = 1e9;

/** The direction in which data travels. */
export type DataDirection = 'toTarget' | 'toDialler';

/** The side of a connection that receives no data. */
export type SilencedSide = 'both' | 'dialler' | 'target';

/**
 * Describes what a fault does to all data of a link. "Toxic" is Toxiproxy's term for such a disturbance. All fields are
 * optional, and the effects of all given fields are combined.
 *
 * @see https://github.com/Shopify/toxiproxy#toxics
 */
export interface Toxic {
  /** Restricts the effects to one direction. Default: both directions. */
  readonly only?: DataDirection | undefined;
  readonly latencyMs?: number | undefined;
  /** The maximum random deviation from the latency. The data stays in order. */
  readonly jitterMs?: number | undefined;
  /** Limits the bandwidth of each connection to this many bytes per second. */
  readonly rate?: number | undefined;
  /** Delivers the data in pieces of this many bytes. */
  readonly slice?: number | undefined;
  /** Closes a connection once this many more bytes have passed in one direction. */
  readonly closeAfter?: number | undefined;
  /** When one side closes a connection, the other side sees the close this much later. */
  readonly slowCloseMs?: number | undefined;
  /** If true, every open connection and every new connection is broken with a TCP reset. */
  readonly reset?: boolean | undefined;
  /** If true, the fault begins by closing all open connections, so that it also affects their new handshakes. */
  readonly fresh?: boolean | undefined;
  /**
   * The side that receives no data, as if a firewall dropped the packets to it. See ../backends/proxy/proxy.ts for the
   * details.
   */
  readonly silence?: SilencedSide;
}

/** A toxic that is applied to a link, together with the callbacks of its fault. */
export interface LinkCondition extends Toxic {
  /** Called whenever the condition has affected some traffic. */
  readonly onHit?: () => void;
  /**
   * Decides what happens to a request. The proxy calls this function for each request, and holds the request back until
   * the promise resolves. The promise must not reject.
   *
   * @returns The action to take, or null to forward the request unchanged.
   */
  readonly decideAction?: (request: ProxiedRequest) => Promise<ProxyAction | null>;
  /** Called when the server sends data for the first time after this request. */
  readonly onResponse?: (request: RequestPosition) => void;
}

/** Identifies a request among those that one proxy has forwarded. */
export interface RequestPosition {
  /** A number that differs for each connection to the same node. */
  readonly connection: number;
  /** The number of earlier requests on the same connection. */
  readonly index: number;
}

/**
 * The data that a client has sent in one piece. The proxy knows no protocols, so a long message may appear as several
 * requests.
 */
export interface ProxiedRequest extends RequestPosition {
  /** The first 8 KiB of the request, decoded as UTF-8. */
  readonly text: string;
  /** The size of the request. */
  readonly bytes: number;
}

/**
 * What the proxy does to a single message. If `at` is `toTarget`, the message is the request itself. If `at` is
 * `toDialler`, the message is the next data that comes back.
 *
 * Every action except `delay` closes the connection, because a stream with a gap would be unreadable.
 */
export type ProxyAction = { readonly at: DataDirection } &
  /** `lose` drops the whole message, `halve` delivers only its first half, and `close` delivers all of it. */
  (
    | { readonly do: 'lose' | 'halve' | 'close' }
    | { readonly do: 'delay'; readonly ms: number }
    /** The client receives an HTTP response with this status instead. */
    | { readonly do: 'replace'; readonly status: number }
  );

/** Identifies a link. */
export interface LinkEnds {
  /** The name of the node that opens the connections, or `TEST_PROCESS`. */
  readonly from: string;
  /** The name of the node that accepts the connections. */
  readonly to: string;
  /** The name of the accepting port, such as `http`. */
  readonly role: string;
}

/** Returns the condition that a fault applies to a link, or null if the fault does not affect that link. */
export type LinkConditionSelector = (link: LinkEnds) => LinkCondition | null;
