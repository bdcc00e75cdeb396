/**
 * An agent that reaches https:// members through a proxy's tunnel (CONNECT), so the proxy cannot read the requests.
 *
 * Node's own tunnels are not used. In Node 24.21, the socket of a refused tunnel stays open without an error listener,
 * so a reset from the proxy ends the process. Node also buffers the proxy's answer without a limit, and doubles its
 * listeners with each piece of it. Here Node's HTTP parser reads the answer.
 */
import { request as httpRequest, type ClientRequest, type ClientRequestArgs } from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest, type AgentOptions } from 'node:https';
import { isIP, isIPv6 } from 'node:net';
import type { Duplex } from 'node:stream';
import { urlToHttpOptions } from 'node:url';

/** Time to establish a tunnel, TLS included. The caller has given up long before; this limit closes the socket. */
const TUNNEL_MS_MAX = 10_000;

export class TunnelAgent extends HttpsAgent {
  readonly #proxy: URL;
  /** ends a tunnel that is not established yet. The base class knows only established ones */
  readonly #pending = new Set<(error: Error) => void>();

  constructor(proxy: string, options: AgentOptions) {
    // An empty `proxyEnv` keeps axios from applying the proxy variables of the process on top of this agent.
    super({ ...options, proxyEnv: {} });
    this.#proxy = new URL(proxy);
  }

  override createConnection(
    options: ClientRequestArgs,
    done: (error: Error | null, socket?: Duplex) => void,
  ): undefined {
    const host = options.host ?? '';
    const target = `${isIPv6(host) ? `[${host}]` : host}:${options.port}`;
    const request = askForTunnel(this.#proxy, target);
    let socket: Duplex | undefined;
    const end = (error: Error | null): void => {
      if (!this.#pending.delete(end)) return;
      clearTimeout(timer);
      if (error === null) return done(null, socket);
      request.destroy();
      socket?.destroy();
      done(error);
    };
    const fail = (reason: string): void => {
      const message = `no tunnel to ${target} through ${this.#proxy.origin}: ${reason}`;
      end(Object.assign(new Error(message), { code: 'ERR_PROXY_TUNNEL' }));
    };
    const timer = setTimeout(() => fail('timeout'), TUNNEL_MS_MAX);
    this.#pending.add(end);
    request.on('error', ({ message }) => fail(message));
    request.on('connect', ({ statusCode }, plain) => {
      socket = plain.on('error', end);
      if (statusCode !== 200) return fail(`it answered ${statusCode}`);
      const inside = { ...options, socket: plain };
      socket = super.createConnection(inside) ?? plain;
      socket.on('error', end).once('secureConnect', () => end(null));
    });
    request.end();
  }

  override destroy(): void {
    for (const end of this.#pending) end(new Error('the pool of sockets was closed'));
    super.destroy();
  }
}

/** @param target host and port of the member */
function askForTunnel(proxy: URL, target: string): ClientRequest {
  const { hostname, port, auth } = urlToHttpOptions(proxy);
  const host = hostname ?? '';
  return (proxy.protocol === 'https:' ? httpsRequest : httpRequest)({
    host,
    port,
    // Without it, Node would check the proxy's certificate against the Host header, which names the member.
    servername: isIP(host) === 0 ? host : '',
    agent: false,
    method: 'CONNECT',
    path: target,
    headers: {
      host: target,
      connection: 'keep-alive',
      ...(auth && { 'proxy-authorization': `Basic ${Buffer.from(auth).toString('base64')}` }),
    },
  });
}
