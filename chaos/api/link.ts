/** The faults of one link, as methods. Each is a step `link` of a scenario. */
import type { UncheckedStep } from './protocol.ts';
import type { Duration } from './step-values.ts';

/** `request`: from the client to the server. `response`: back. */
type LinkDirection = {
  /** default: both */
  readonly on?: 'request' | 'response';
};

/** Which requests a fault hits. A request is what the client sends in one piece; its answer is what comes back next. */
export interface RequestMatcher {
  /** Its first 8 KiB, as UTF-8, must contain this text in this case, match this pattern, or pass this function. */
  readonly match?: string | RegExp | ((request: string) => boolean);
  /** a method and a path of plain HTTP, like `POST /orders/*` */
  readonly http?: string;
  /** how many of them; default 1 */
  readonly first?: number | 'all';
}

/** `request` (default): before the server has acted. `response`: afterwards. */
type RequestFaultOptions = LinkDirection & RequestMatcher;

/** Each method resolves when its fault is in force. `heal` of that throws unless it has hit traffic. */
export class Link<Handle> {
  readonly #inject: (fields: UncheckedStep) => Promise<Handle>;
  readonly #register: (predicate: (request: string) => boolean) => number;

  /** Not public: `lab.link` makes one. */
  constructor(
    inject: (fields: UncheckedStep) => Promise<Handle>,
    register: (predicate: (request: string) => boolean) => number,
  ) {
    this.#inject = inject;
    this.#register = register;
  }

  /** All data arrives later, in each direction, also on connections that are open. */
  latency(by: Duration, options: LinkDirection & { readonly jitter?: Duration } = {}): Promise<Handle> {
    return this.#inject({ ...options, latency: by });
  }

  /** For each connection. */
  rate(bytesPerSecond: number, options: LinkDirection = {}): Promise<Handle> {
    return this.#inject({ ...options, rate: bytesPerSecond });
  }

  /** Nothing arrives until the heal, and nobody is told. */
  blackHole(options: LinkDirection = {}): Promise<Handle> {
    return this.#inject({ ...options, 'black-hole': true });
  }

  /** Open and new connections are reset. */
  reset(options: Readonly<Record<string, never>> = {}): Promise<Handle> {
    return this.#inject({ ...options, reset: true });
  }

  /** A connection is closed when so many more bytes have passed in one direction. */
  closeAfter(bytes: number, options: LinkDirection = {}): Promise<Handle> {
    return this.#inject({ ...options, 'close-after': bytes });
  }

  /** Data arrives in pieces of so many bytes, a millisecond apart. */
  slice(bytes: number, options: LinkDirection = {}): Promise<Handle> {
    return this.#inject({ ...options, slice: bytes });
  }

  /** The other side learns of a close so much later. */
  slowClose(by: Duration, options: LinkDirection = {}): Promise<Handle> {
    return this.#inject({ ...options, 'slow-close': by });
  }

  /** The server never gets the request, and the connection is closed. */
  loseRequest(aim: RequestMatcher = {}): Promise<Handle> {
    return this.#aimed({ lose: 'request' }, aim);
  }

  /** The server acts, and the connection is closed in place of its answer. */
  loseResponse(aim: RequestMatcher = {}): Promise<Handle> {
    return this.#aimed({ lose: 'response' }, aim);
  }

  /** @deprecated Use `loseResponse`. This is its name in version 2.0. */
  loseAnswer(matcher: RequestMatcher = {}): Promise<Handle> {
    return this.loseResponse(matcher);
  }

  /** The connection is closed in the middle of the answer. */
  truncateResponse(aim: RequestMatcher = {}): Promise<Handle> {
    return this.#aimed({ lose: 'half-response' }, aim);
  }

  /** Holds the request or its answer, at most until the heal. */
  delay(by: Duration, options: RequestFaultOptions = {}): Promise<Handle> {
    return this.#aimed({ delay: by }, options);
  }

  /** The client of plain HTTP gets this status, without a body. */
  status(status: number, options: RequestFaultOptions = {}): Promise<Handle> {
    return this.#aimed({ status }, options);
  }

  #aimed(effect: UncheckedStep, { match, ...options }: RequestFaultOptions): Promise<Handle> {
    if (match === undefined) return this.#inject({ ...options, ...effect });
    if (typeof match !== 'function' && typeof match !== 'string' && typeof match?.source !== 'string')
      return Promise.reject(new TypeError('match must be a text, a regular expression or a function'));
    const test = typeof match === 'function' ? match : (request: string) => request.search(match) >= 0;
    // A pattern can be recorded and replayed. Only its flags need a function.
    const pattern = typeof match === 'string' ? match.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&') : undefined;
    const source = typeof match === 'object' && match.flags === '' ? match.source : pattern;
    const aim = source === undefined ? { predicate: this.#register(test) } : { match: source };
    return this.#inject({ ...options, ...aim, ...effect });
  }
}
