/**
 * An agent that reaches https:// members through a proxy's tunnel (CONNECT), so the proxy cannot read the requests.
 *
 * Node's own tunnels are not used. In Node 24.21, the socket of a refused tunnel stays open without an error listener,
 * so a reset from the proxy ends the process.
 */
import { once } from 'node:events';
import type { ClientRequest } from 'node:http';
import type { Socket } from 'node:net';
import { HttpsProxyAgent } from 'https-proxy-agent';

/** Time to establish a tunnel, TLS included. The caller has given up long before; this limit closes the socket. */
const TUNNEL_MS_MAX = 10_000;

type ConnectOptions = Parameters<HttpsProxyAgent<string>['connect']>[1];

/**
 * Adds two things to the library. It closes tunnels that are not established yet, after a time limit and on `destroy`.
 * And a refusal of the proxy is an error, where the library would pass it on as the member's answer.
 */
export class TunnelAgent extends HttpsProxyAgent<string> {
  readonly #pending = new Set<AbortController>();

  override async connect(request: ClientRequest, options: ConnectOptions): Promise<Socket> {
    const pending = new AbortController();
    const timer = setTimeout(() => pending.abort(), TUNNEL_MS_MAX);
    this.#pending.add(pending);
    this.connectOpts.signal = pending.signal;
    let status = 0;
    request.once('proxyConnect', ({ statusCode }: { readonly statusCode: number }) => (status = statusCode));
    try {
      const socket = await super.connect(request, options);
      if (status !== 200) throw new Error(`no tunnel through ${this.proxy.origin}: it answered ${status}`);
      // An abort ends the wait first, and the socket reports it afterwards.
      socket.on('error', () => undefined);
      await once(socket, 'secureConnect', { signal: pending.signal });
      return socket;
    } catch (error) {
      pending.abort();
      throw error;
    } finally {
      clearTimeout(timer);
      this.#pending.delete(pending);
    }
  }

  override destroy(): void {
    for (const pending of this.#pending) pending.abort();
    super.destroy();
  }
}
