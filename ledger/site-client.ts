/**
 * Sends the operator's requests to a process of a ledger site, over the HTTP API of ./server.ts. An *order* is a signed
 * command of the operator. A site executes its orders in the sequence of their numbers, and each order only once.
 */
import { z } from 'zod';
import { isProxyLoginError } from '../node/system/network/proxy-fetch.ts';
import { Fence, type SignedOrder } from './core/schema.ts';

/** The part of the response to `GET /sites` that describes one site. */
const SiteDescription = z.object({
  name: z.string(),
  /** The hash of the site's last entry that the process has read. */
  hash: z.string(),
  /** The number of orders that the site has carried out. */
  orders: z.int(),
  /** This number grows with each recovery of the site. */
  epoch: z.int(),
  public_key: z.string(),
  witnesses: z.array(z.string()),
  /** The other sites that the operator has declared lost. */
  fences: z.array(Fence),
});

const SitesResponse = z.object({
  /** The hash of the ledger's genesis. */
  ledger: z.string(),
  /** The name of the site whose process has responded. */
  site: z.string(),
  status: z.string(),
  reason: z.string().optional(),
  sites: z.array(SiteDescription),
});

/** What a process reports about its own site. */
export type SiteReport = z.infer<typeof SiteDescription> &
  Pick<z.infer<typeof SitesResponse>, 'ledger' | 'status' | 'reason'> & {
    /** The hash of the last entry that the process has read of each site. */
    readonly headHashes: readonly string[];
  };

export interface SiteClientOptions {
  /** The base URL of the process. */
  readonly url: string;
  /** The token of the ledger's API. */
  readonly token: string;
}

const REPORT_TIMEOUT_MS = 5_000;
/** How long the process may wait for an order before it responds with `pending`. */
const ORDER_WAIT_MS = 30_000;
const ORDER_TIMEOUT_MS = ORDER_WAIT_MS + 10_000;

/** The methods throw if the process refuses a request with a 4xx status, or if a proxy refuses the login. */
export class SiteClient {
  readonly url: string;
  readonly #fetch: typeof globalThis.fetch;
  readonly #token: string;

  constructor(fetch: typeof globalThis.fetch, options: SiteClientOptions) {
    this.#fetch = fetch;
    this.url = options.url.replace(/\/+$/, '');
    this.#token = options.token;
  }

  /** Returns null if no ledger site responds at the URL. */
  async fetchReport(): Promise<SiteReport | null> {
    const response = SitesResponse.safeParse(await this.#sendRequest('/sites', REPORT_TIMEOUT_MS)).data;
    const ownSite = response?.sites.find(({ name }) => name === response.site);
    if (response === undefined || ownSite === undefined) return null;

    const { ledger, status, reason } = response;
    const headHashes = response.sites.map(({ hash }) => hash);
    return { ...ownSite, ledger, status, reason, headHashes };
  }

  /** Returns true if the site has carried out the order, and false if that is unknown. */
  async sendOrder(order: SignedOrder): Promise<boolean> {
    const { outcome } = await this.#sendRequest(`/orders?wait_ms=${ORDER_WAIT_MS}`, ORDER_TIMEOUT_MS, order);
    return outcome === 'done';
  }

  /** Sends a POST request if there is a body, and otherwise a GET request. Returns `{}` if no JSON object arrives. */
  async #sendRequest(path: string, timeoutMs: number, body?: object): Promise<Record<string, unknown>> {
    const headers = { Authorization: `Bearer ${this.#token}`, 'Content-Type': 'application/json' };
    const postFields = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) };
    const request = { headers, signal: AbortSignal.timeout(timeoutMs), ...postFields };

    const response = await this.#fetch(this.url + path, request).catch((error: unknown) => {
      if (isProxyLoginError(error)) throw error.cause;
      return null;
    });
    const responseBody = Object(await response?.json().catch(() => null)) as Record<string, unknown>;

    const isRefused = response !== null && response.status >= 400 && response.status < 500;
    if (!isRefused) return responseBody;

    const { detail } = responseBody;
    throw new Error(
      typeof detail === 'string' ? detail : `${this.url} responded with status ${response.status}.`,
    );
  }
}
