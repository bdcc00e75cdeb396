// https://github.com/medic/cht-core/issues/8205
// The proxy resolves its backend's name only once, so it fails for good when the address changes.
const dns = require('node:dns');
const { BUG, call, log, serve, sleep } = require('/common/lib.cjs');

let address;

const resolve = () =>
  new Promise((done) => {
    dns.lookup('catalog', { family: 4 }, (error, found) => {
      if (error) log(error);
      else address = found;
      done();
    });
  });

void (async () => {
  for (; ; await sleep(500)) {
    await resolve();
    if (BUG && address) return;
  }
})();

serve(8080, {
  'GET /products': ({ id }) => {
    if (!address) throw new Error('the backend is not known yet');
    return call('GET', `http://${address}:9000/products/${encodeURIComponent(id)}`);
  },
});
