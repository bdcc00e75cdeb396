// https://github.com/pathosDev/actor-ts/issues/979
// A body is piped to the client without an error handler, so a stream that fails midway ends the process.
const { Readable } = require('node:stream');
const { BUG, serve } = require('/common/lib.cjs');

serve(8080, {
  'GET /files': async ({ id, res }) => {
    const deadline = new AbortController();
    const timer = setTimeout(() => deadline.abort(), 3000);
    const url = `http://origin:9000/files/${encodeURIComponent(id)}`;
    const upstream = await fetch(url, { signal: deadline.signal });
    if (upstream.status !== 200) throw new Error(`status ${upstream.status}`);
    const body = Readable.fromWeb(upstream.body);
    if (!BUG) body.on('error', () => res.destroy());
    body.on('close', () => clearTimeout(timer));
    if (res.destroyed) {
      body.destroy();
      return;
    }
    res.on('close', () => body.destroy());
    body.pipe(res.writeHead(200, { 'content-type': 'text/plain' }));
  },
});
