const assert = require('node:assert');
const fs = require('node:fs');

const name = process.argv[2];
assert.equal(fs.readFileSync('/schema', 'utf8'), 'price in $');
assert.equal(fs.readFileSync('/run/secrets/token', 'utf8'), 'to$ken');
assert.ok(fs.existsSync(`/data/${name}-migrated`));
fs.writeFileSync(`/data/${name}-state`, 'started');

const callDatabase = (path) => fetch(`http://db:8080${path}`, { signal: AbortSignal.timeout(2_000) });
async function respond(response) {
  const result = name === 'app' ? await callDatabase('/rows').catch(() => ({ ok: false })) : { ok: true };
  response.writeHead(result.ok && fs.existsSync('/tmp/hook-ran') ? 200 : 503).end();
}
const server = require('node:http').createServer((_, response) => {
  void respond(response);
});
// A failure ends the process.
void Promise.resolve(name === 'app' && callDatabase('/schema')).then(() => server.listen(8080));
