// Generates a file and sends it part by part. (The bug is in app.cjs.)
const { serve, sleep } = require('/common/lib.cjs');

serve(9000, {
  'GET /files': async ({ res }) => {
    res.writeHead(200, { 'content-type': 'text/plain' });
    for (let part = 0; part < 4 && !res.destroyed; part++) {
      res.write(String(part).repeat(512));
      await sleep(20);
    }
    res.end();
  },
});
