// nats 2.29.3: if a connection closes during the handshake, the client waits for its timeout of 20 s before it tries
// again. Run `npm install nats`, and then this file. Exit code 1: the next try took more than 10 s.
const { createServer } = require('node:net');
const { connect } = require('nats');

let connections = 0;
let closedAt = 0;
const server = createServer((socket) => {
  connections += 1;
  const connection = connections;
  if (connection === 3) {
    const ms = Date.now() - closedAt;
    console.log(`the next try came after ${ms} ms`);
    process.exit(ms > 10_000 ? 1 : 0);
  }
  socket.on('error', () => undefined).write('INFO {"version":"2.9.10","max_payload":1048576}\r\n');
  // The first connection ends after its handshake, and the second one in it.
  socket.once('data', () => {
    closedAt = Date.now();
    if (connection === 1) socket.write('PONG\r\n', () => setTimeout(() => socket.end(), 500));
    else socket.end();
  });
}).listen(0, '127.0.0.1', () => {
  void connect({ servers: `127.0.0.1:${server.address().port}` });
});
