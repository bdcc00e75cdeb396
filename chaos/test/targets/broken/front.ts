/**
 * A client of the store in app.ts, which runs as the service `store`. It is sound, unless the variable DEFECT names one
 * of its defects. It passes each request on, and keeps asking whether the store is there.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { createServer, get } from 'node:http';

const CONNECTED = '/tmp/connected';
const has = (defect: string): boolean => process.env['DEFECT'] === defect;
let hasServed = false;

createServer(({ url = '' }, response) => {
  if (has('needs-nobody')) {
    response.end();
    return;
  }
  void fetch(`http://store:8080${url}`, { signal: AbortSignal.timeout(2_500) }).then(
    async (answer) => {
      hasServed = true;
      response.writeHead(answer.status).end(await answer.text());
    },
    () => {
      // No defect, as long as a restart policy brings it back.
      if (hasServed && has('exits-without-store')) process.exit(1);
      response.writeHead(hasServed && has('drops-writes') && url.startsWith('/set') ? 200 : 503).end();
    },
  );
}).listen(8080);

if (!has('needs-nobody')) watchStore();

/** The health check looks for the file. */
function watchStore(): void {
  get('http://store:8080/home', (answer) => {
    answer.resume();
    writeFileSync(CONNECTED, '');
    setTimeout(watchStore, 300);
  }).on('error', () => {
    rmSync(CONNECTED, { force: true });
    if (!hasServed || !has('never-reconnects')) setTimeout(watchStore, 300);
  });
}
