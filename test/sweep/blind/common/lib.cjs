// Helpers that all apps share. Nothing here depends on BUG.
const dns = require('node:dns');
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');

const BUG = process.env.BUG === '1';
const log = (error) => console.error(error?.message || error?.code || error);

// At most one lookup per name is in flight, so that slow DNS cannot pile up work in the thread pool.
const systemLookup = dns.lookup;
const lookups = new Map();
dns.lookup = (host, options, callback) => {
  if (typeof options === 'function') [options, callback] = [{}, options];
  const key = JSON.stringify([host, options]);
  if (lookups.has(key)) {
    lookups.get(key).push(callback);
    return;
  }
  lookups.set(key, [callback]);
  systemLookup(host, options, (...result) => {
    const waiting = lookups.get(key);
    lookups.delete(key);
    for (const each of waiting) each(...result);
  });
};

// Routes look like 'GET /things' and get ({ id, query, res }), where id is the second path segment.
// What a route returns is sent as JSON (undefined: it answers by itself); a throw becomes a 503.
function serve(port, routes) {
  const handle = async (req, res) => {
    const send = (status, body) => {
      res.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    };
    req.on('error', log).resume();
    res.on('error', log);
    try {
      const url = new URL(req.url, 'http://localhost');
      const [, name, id = ''] = url.pathname.split('/');
      const route = routes[`${req.method} /${name}`];
      if (!route) return send(404, { error: 'not found' });
      const body = await route({ id: decodeURIComponent(id), query: url.searchParams, res });
      if (body !== undefined) send(200, body);
    } catch (error) {
      log(error);
      if (res.headersSent) res.destroy();
      else send(503, { error: String(error.message) });
    }
  };
  const server = http.createServer((req, res) => {
    void handle(req, res);
  });
  server.keepAliveTimeout = 120_000;
  server.on('error', log);
  return server.listen(port);
}

// One JSON call on a connection of its own, with one deadline from lookup to last byte.
function call(method, url, timeout = 2000) {
  let req, timer;
  return new Promise((resolve, reject) => {
    timer = setTimeout(() => reject(new Error(`timeout: ${url}`)), timeout);
    req = http.request(url, { method, agent: false }, (res) => {
      const chunks = [];
      res.on('error', reject).on('data', (chunk) => chunks.push(chunk));
      res.on('end', () => {
        if (res.statusCode === 200) resolve(Buffer.concat(chunks).toString());
        else reject(new Error(`status ${res.statusCode}: ${url}`));
      });
    });
    req.on('error', reject).end();
  })
    .then(JSON.parse)
    .finally(() => {
      clearTimeout(timer);
      req?.destroy();
    });
}

// A pool in which every wait is bounded and no connection error goes unhandled.
function database(max = 5) {
  const pool = new (require('pg').Pool)({
    host: 'db',
    user: 'postgres',
    max,
    connectionTimeoutMillis: 2000,
    query_timeout: 2000,
    statement_timeout: 3000,
    idle_in_transaction_session_timeout: 30_000,
  });
  return pool.on('error', log).on('connect', (client) => client.on('error', log));
}

module.exports = { BUG, call, database, log, serve, sleep };
