// memjs 1.3.2 keeps half an answer when it drops a connection, and so misreads the answers on the next ones. Run
// `npm install memjs`, and then this file. Exit code 1: one answer was cut, and no call succeeds within 10 s.
const { createServer } = require('node:net');
const memjs = require('memjs');

let answers = 0;
const server = createServer((socket) =>
  socket.on('error', console.error).on('data', (request) => {
    const stored = Buffer.alloc(24);
    stored.set([0x81, request[1]]);
    request.copy(stored, 12, 12, 16);
    if (answers++ === 0) socket.write(stored.subarray(0, 12));
    else socket.write(stored);
  }),
).listen(0, '127.0.0.1', () => {
  const client = memjs.Client.create(`127.0.0.1:${server.address().port}`);
  setInterval(() => client.set('key', '1', {}).then(() => process.exit(0), console.error), 2_000);
  setTimeout(() => process.exit(1), 10_000);
});
