// The first part of a path selects the API of a case. A repeated idempotency key gets the first response again.
const tools = require('./tools.cjs');

const routes = Object.assign({}, ...tools.cases().map((one) => one.provider(tools)));
const results = new Map();
tools.serveApi(({ url, headers }, body) => {
  const [, name, id] = url.split('/');
  const handle = () => routes[name](JSON.parse(body || 'null'), id);
  return results.getOrInsertComputed(headers['idempotency-key'] ?? {}, handle);
});
