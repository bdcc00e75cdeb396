/**
 * An HTTP agent that reaches https:// URLs through a proxy's CONNECT tunnel, so that the proxy cannot read the
 * requests. socket-pool.ts uses this agent.
 *
 * The tunnels that are built into Node.js are not used. In Node.js 24.21, the socket of a refused tunnel stays open
 * without an error listener, so a reset from the proxy ends the process.
 */
import { once } from 'node:events';
import type { ClientRequest } from 'node:http';
import type { Socket } from 'node:net';
import { HttpsProxyAgent } from 'https-proxy-agent';
import {
  HTTP_PROXY_AUTHENTICATION_REQUIRED,
  HTTP_UNAUTHORIZED,
  LOGIN_REFUSED_CODE,
  TUNNEL_REFUSED_CODE,
} from './proxy-login.ts';

/**
 * The time allowed for establishing a tunnel, including the TLS handshake. The request that needs the tunnel has its
 * own, much shorter timeout. This limit only ensures that the socket is closed in the end.
 */
const TUNNEL_TIMEOUT_MS = 10_000;

type ConnectOptions = Parameters<HttpsProxyAgent<string>['connect']>[1];

/**
 * Extends `HttpsProxyAgent` in two ways:
 *
 * - A tunnel that is not established yet is closed after a timeout, and when the agent is destroyed.
 * - If the proxy refuses the tunnel, the request fails. The library would present the refusal as the server's response.
 */
export class TunnelAgent extends HttpsProxyAgent<string> {
  /** The abort controllers of the tunnels that are being established. */
  readonly #pendingTunnels = new Set<AbortController>();

  override async connect(request: ClientRequest, options: ConnectOptions): Promise<Socket> {
    const abortController = new AbortController();
    const timer = setTimeout(() => abortController.abort(), TUNNEL_TIMEOUT_MS);
    this.#pendingTunnels.add(abortController);
    // The library passes `connectOpts` to the socket that it opens to the proxy.
    this.connectOpts.signal = abortController.signal;

    // The status stays 0 until the proxy has responded.
    let proxyStatus = 0;
    request.once('proxyConnect', (proxyResponse: { readonly statusCode: number }) => {
      proxyStatus = proxyResponse.statusCode;
    });

    try {
      const socket = await super.connect(request, options);
      if (proxyStatus !== 200) {
        const message = `no tunnel through ${this.proxy.origin}: the proxy responded with status ${proxyStatus}`;
        // tinyproxy 1.11.1 refuses a wrong password with 401. Only the proxy can respond to CONNECT.
        const isLoginRefused =
          proxyStatus === HTTP_UNAUTHORIZED || proxyStatus === HTTP_PROXY_AUTHENTICATION_REQUIRED;
        throw Object.assign(new Error(message), {
          code: isLoginRefused ? LOGIN_REFUSED_CODE : TUNNEL_REFUSED_CODE,
        });
      }

      // After an abort, `once` below removes its error listener before the socket emits its error. This listener keeps
      // that error from being unhandled.
      socket.on('error', () => undefined);
      await once(socket, 'secureConnect', { signal: abortController.signal });
      return socket;
    } catch (error) {
      abortController.abort();
      throw error;
    } finally {
      clearTimeout(timer);
      this.#pendingTunnels.delete(abortController);
    }
  }

  override destroy(): void {
    for (const abortController of this.#pendingTunnels) abortController.abort();
    super.destroy();
  }
}
