/**
 * A node's real HTTP layer with nothing behind it. Every write and read gets a constant answer, and nothing is signed
 * or stored. Any extra time that a real node takes is the cost of the state, not of HTTP.
 *
 *   AETHEL_HTTP_PORT=… node bench/constant-node.ts
 */
import { createApp } from '../node/http/app.ts';
import { HttpServer } from '../node/http/server.ts';
import type { LatticeApi } from '../node/ports.ts';

const ROOT = '7d8b336117ce5a49491869b68d09949d8f9fbca7bbcebd6e73451aa2831c7835';
const ENTRY = {
  key: 'a key',
  value: '{"n":1,"text":"a value of a usual size"}',
  version: ROOT,
  author: '12D3KooWKyBUonGvD2LqC5CjjUbnnFGnH5WU9kQ5p5SaTeNAHTD7',
  timestamp: 1_700_000_000_000,
  siblings: [],
};

const written = (key: string) => ({ key, version: ROOT, created: true, replaced: [] });
const constant = {
  write: async (entries: readonly { readonly key: string }[]) => ({
    ok: true,
    written: entries.map(({ key }) => written(key)),
    root: ROOT,
    acks: 1,
  }),
  isCutOff: () => false,
  read: () => ENTRY,
};
const ignore = (): void => undefined;

const app = createApp(
  {
    // The benchmark calls nothing else.
    api: constant as unknown as LatticeApi,
    metricsText: async () => '',
    logger: { error: ignore, warn: ignore, info: ignore, debug: ignore },
  },
  { apiToken: null, insecure: false },
);
const server = new HttpServer({ host: '127.0.0.1', port: Number(process.env['AETHEL_HTTP_PORT']) });
server.serve(app);
await server.listen();
