/** A link is the TCP traffic from one node, or from the test's process, to another node. A proxy can disturb it. */

/** As the source of a link: the functions of a test or a module, which dial the nodes' stable endpoints. */
export const TEST = 'test';

/** A latency that outlasts every run. JSON has no Infinity. */
export const FOR_EVER_MS = 1e9;

/** The direction in which data travels. */
export type Direction = 'toTarget' | 'toDialler';

/** Which side receives nothing: the one that dialled, the other one, or both. */
export type Silence = 'both' | 'dialler' | 'target';

/**
 * What a fault does to all data of a link, as JSON. All fields are optional, and all given ones apply.
 *
 * @see https://github.com/Shopify/toxiproxy#toxics
 */
export interface Toxic {
  /** default: both */
  readonly only?: Direction | undefined;
  readonly latencyMs?: number | undefined;
  /** maximum deviation from the latency; data stays in order */
  readonly jitterMs?: number | undefined;
  /** bytes a second, for each connection */
  readonly rate?: number | undefined;
  /** data arrives in pieces of this many bytes */
  readonly slice?: number | undefined;
  /** a connection is closed when this many more bytes have passed in one direction */
  readonly closeAfter?: number | undefined;
  /** the other side learns of a close this much later */
  readonly slowCloseMs?: number | undefined;
  /** every connection is broken with a reset, and so is every new one */
  readonly reset?: boolean | undefined;
  /** the connections that are open at its start are closed, so that their handshakes recur */
  readonly fresh?: boolean | undefined;
  /** imitates a firewall that drops packets; see backends/proxy/proxy.ts */
  readonly silence?: Silence;
}

/** A toxic in force. */
export interface LinkCondition extends Toxic {
  /** Called whenever it has had an effect. */
  readonly hit?: () => void;
  /** Gets each request, which waits meanwhile. It must not reject. @returns null: the request passes */
  readonly decide?: (request: Request) => Promise<Action | null>;
}

/** What a client has sent in one piece. The proxy knows no protocol, so a long message may be several requests. */
export interface Request {
  /** its first 8 KiB, as UTF-8 */
  readonly text: string;
  readonly bytes: number;
  /** how many came before it on its connection */
  readonly index: number;
}

/**
 * What happens to one request (`toTarget`), or to the next data that comes back (`toDialler`). A stream with a gap
 * would be garbage, so all but `delay` close the connection.
 */
export type Action = { readonly at: Direction } & (
  | { readonly do: 'lose' | 'halve' }
  | { readonly do: 'delay'; readonly ms: number }
  /** the client gets this status of HTTP instead */
  | { readonly do: 'replace'; readonly status: number }
);

/** The names of its ends, and the role of the port. */
export interface LinkEnds {
  readonly from: string;
  readonly to: string;
  readonly role: string;
}

/** @returns null if the fault spares this link */
export type LinkConditionSelector = (link: LinkEnds) => LinkCondition | null;
