/**
 * The proxies in front of one node, as a program of its side container. nftables redirects the connections of other
 * containers here. The lab (./remote-proxy.ts) gives orders and gets reports, one line of JSON each. This file and its
 * imports are copied into the container, so they load nothing but Node's own modules.
 */
import { once } from 'node:events';
import net from 'node:net';
import { createInterface } from 'node:readline';
import type { Action, LinkCondition, Request, Toxic } from '../../core/link.ts';
import { TcpProxy } from './proxy.ts';

/** A condition for the connections from some addresses to one port. */
export interface Rule {
  /** a rule that keeps its id keeps its toxic */
  readonly id: string;
  readonly port: number;
  /** where the connections to that port arrive */
  readonly listen: number;
  readonly sources: readonly string[];
  readonly toxic: Toxic;
  /** the lab decides about each request */
  readonly asks: boolean;
}

export type Order =
  /**
   * All rules. A port without any is closed, with its connections. `masks`: by the first two bytes of a client's
   * address, those of the loopback address from which the proxy dials for it
   */
  | { readonly rules: readonly Rule[]; readonly masks: Readonly<Record<string, string>> }
  | { readonly answer: number; readonly action: Action | null };

export type Report =
  /** one for each order with rules */
  | { readonly applied: true; readonly error?: string }
  | { readonly hit: string }
  | { readonly ask: number; readonly rule: string; readonly request: Request };

interface Listener {
  readonly server: net.Server;
  /** by the client's address; its conditions by the id of their rule */
  readonly links: Map<string, { readonly proxy: TcpProxy; readonly imposed: Map<string, LinkCondition> }>;
}

/** by the node's port */
const listeners = new Map<number, Listener>();
const asked = new Map<number, (action: Action | null) => void>();
let asks = 0;
let now: Extract<Order, { rules: unknown }> = { rules: [], masks: {} };

for await (const line of createInterface({ input: process.stdin })) {
  const order = JSON.parse(line) as Order;
  if ('answer' in order) {
    asked.get(order.answer)?.(order.action);
    asked.delete(order.answer);
  } else {
    now = order;
    await apply().then(
      () => report({ applied: true }),
      (error: unknown) => report({ applied: true, error: String(error) }),
    );
  }
}
process.exit();

async function apply(): Promise<void> {
  for (const [port, { server, links }] of listeners) {
    for (const source of links.keys()) linkOf(links, port, source);
    if (now.rules.some((rule) => rule.port === port)) continue;
    listeners.delete(port);
    server.close();
    for (const { proxy } of links.values()) await proxy.close();
  }
  for (const { port, listen } of now.rules) {
    if (listeners.has(port)) continue;
    const links: Listener['links'] = new Map();
    const server = net.createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
      if (socket.remoteAddress === undefined) socket.destroy();
      else linkOf(links, port, socket.remoteAddress).accept(socket);
    });
    await once(server.listen(listen, '0.0.0.0'), 'listening');
    listeners.set(port, { server, links });
  }
}

/** @returns the proxy of this link, with the conditions that the rules demand now */
function linkOf(links: Listener['links'], port: number, source: string): TcpProxy {
  const { proxy, imposed } = links.get(source) ?? {
    proxy: new TcpProxy(({ localAddress: host }) => ({
      host,
      port,
      localAddress: source.replace(/^\d+\.\d+/, (prefix) => now.masks[prefix] ?? '127.0'),
    })),
    imposed: new Map<string, LinkCondition>(),
  };
  links.set(source, { proxy, imposed });
  const wanted = now.rules.filter((rule) => rule.port === port && rule.sources.includes(source));
  for (const [id, condition] of imposed)
    if (!wanted.some((rule) => rule.id === id) && imposed.delete(id)) proxy.lift(condition);
  for (const rule of wanted.filter(({ id }) => !imposed.has(id))) {
    const condition = selectCondition(rule);
    imposed.set(rule.id, condition);
    proxy.impose(condition);
  }
  return proxy;
}

function selectCondition({ id, toxic, asks: isAsking }: Rule): LinkCondition {
  const decide = (request: Request): Promise<Action | null> =>
    new Promise((resolve) => {
      asked.set((asks += 1), resolve);
      report({ ask: asks, rule: id, request });
    });
  return { ...toxic, hit: () => report({ hit: id }), ...(isAsking && { decide }) };
}

function report(what: Report): void {
  process.stdout.write(`${JSON.stringify(what)}\n`);
}
