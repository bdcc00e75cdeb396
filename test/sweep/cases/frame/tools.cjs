// What the cases share: their selection, sound clients, and a small HTTP server.
const fs = require('node:fs');
const http = require('node:http');
const https = require('node:https');
const { setTimeout: sleep } = require('node:timers/promises');

const folder = `${__dirname}/../cases`;
const bug = Boolean(process.env.BUG);
const log = (error) => console.error(`error: ${error.message || error.code}`);
const lib = (name) => require(name.replace(/@(?=\d)/, '-'));

const cases = () =>
  process.env.CASE.split(',').map((id) => ({
    name: id.toLowerCase(),
    ...require(`${folder}/${fs.readdirSync(folder).find((file) => file.startsWith(id))}`),
  }));

async function retry(work) {
  for (; ; await sleep(300))
    try {
      return await work();
    } catch (error) {
      log(error);
    }
}

async function loop(ms, work) {
  for (; ; await sleep(ms)) await work().catch(log);
}

/** Opens a map that survives a kill of its process. */
function journal(file) {
  const lines = fs.existsSync(file) ? fs.readFileSync(file, 'utf8').split('\n').filter(Boolean) : [];
  const map = new Map(lines.map((line) => JSON.parse(line)));
  const save = (key, value) => {
    fs.appendFileSync(file, `${JSON.stringify([key, value])}\n`);
    map.set(key, value);
  };
  return Object.assign(map, { save });
}

// Sound clients. Each gives up on a call after 5 s.
const pool = (options) =>
  new (lib('pg@8.23.1').Pool)({ query_timeout: 5000, connectionTimeoutMillis: 5000, ...options })
    .on('error', log)
    .on('connect', (client) => client.on('error', log));

const reconnectOnError = ({ message }) => message.includes('READONLY');

const redis = (options) =>
  new (lib('ioredis@5.11.1'))({
    host: 'server',
    port: 5000,
    commandTimeout: 5000,
    socketTimeout: 5000,
    connectTimeout: 2000,
    retryStrategy: () => 300,
    disableClientInfo: true,
    enableReadyCheck: false,
    reconnectOnError,
    ...options,
  }).on('error', log);

/** Handles each message of a queue of RabbitMQ until that succeeds. Resolves to a function that publishes one. */
async function queue(name, handle, { resumesConsumer = true } = {}) {
  let channel;

  const limit = (work) =>
    Promise.race([work, sleep(5000).then(() => Promise.reject(new Error('the broker is silent')))]);
  const consume = (source) =>
    source.consume(name, (message) => {
      // The broker cancels the consumers of a queue that has crashed.
      if (!message) return source.connection.stream.destroy(new Error('the consumer was cancelled'));
      // An exception in a consumer would close the channel.
      retry(() => handle(String(message.content)))
        .then(() => source.ack(message))
        .catch(log);
    });
  const connect = (isFirst) =>
    retry(async () => {
      const connection = await lib('amqplib@2.4.6').connect('amqp://server:5000?heartbeat=3', {
        timeout: 5000,
      });
      connection.on('error', log);
      try {
        const next = (await limit(connection.createConfirmChannel())).on('error', log);
        await limit(next.assertQueue(name));
        if (isFirst || resumesConsumer) await limit(consume(next));
        channel = next;
        connection.once('close', () => connect(false));
      } catch (error) {
        connection.close().catch(log);
        throw error;
      }
    });
  const publish = (id) =>
    new Promise((resolve, reject) => {
      const confirm = (error) => (error ? reject(error) : resolve());
      channel.sendToQueue(name, Buffer.from(id), { persistent: true }, confirm);
    });

  await connect(true);
  return (id) => limit(publish(id));
}

const agent = new http.Agent({ keepAlive: true });

async function request(method, path, ms = 5000) {
  const options = { method, agent, signal: AbortSignal.timeout(ms) };
  const response = await new Promise((resolve, reject) => {
    http.request(`http://server:5000${path}`, options, resolve).on('error', reject).end();
  });
  const parts = await response.toArray();
  return { status: response.statusCode, text: parts.join('') };
}

async function ask(...given) {
  const { status, text } = await request(...given);
  if (status !== 200) throw new Error(`status ${status}`);
  return JSON.parse(text);
}

async function callProvider(path, body, key) {
  const response = await fetch(`https://provider:5000${path}`, {
    method: 'POST',
    headers: key === undefined ? {} : { 'idempotency-key': key },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(5000),
  });
  if (!response.ok) throw new Error(`status ${response.status}`);
  return response.json();
}

/** Responds with the JSON of what `handle(parts of the path)` returns, or with the status of its error. */
function serve(port, handle) {
  async function respond({ url }, response) {
    try {
      response.end(JSON.stringify((await handle(...url.split('/').slice(1))) ?? null));
    } catch (error) {
      response.writeHead(error.status ?? 503).end(String(error));
    }
  }

  const server = http.createServer({ keepAliveTimeout: 120_000 }, (incoming, response) => {
    void respond(incoming, response);
  });
  process.on('SIGTERM', () => {
    server.close(() => process.exit(0));
    setInterval(() => server.closeIdleConnections(), 20);
  });
  return server.listen(port);
}

/** Imitates an outside API over HTTPS. It responds with the JSON of what `handle(request, body)` returns. */
function serveApi(handle) {
  async function respond(incoming, response) {
    try {
      const result = await handle(incoming, (await incoming.toArray()).join(''));
      response.setHeader('content-type', 'application/json').end(JSON.stringify(result));
    } catch (error) {
      response.writeHead(503).end(String(error));
    }
  }

  const options = { cert: fs.readFileSync('/srv/db/cert.pem'), key: fs.readFileSync('/srv/db/key.pem') };
  https
    .createServer({ ...options, keepAliveTimeout: 120_000 }, (incoming, response) => {
      void respond(incoming, response);
    })
    .listen(5000);
}

module.exports = {
  ask,
  bug,
  callProvider,
  cases,
  journal,
  lib,
  log,
  loop,
  pool,
  queue,
  reconnectOnError,
  redis,
  request,
  retry,
  serve,
  serveApi,
  sleep,
};
