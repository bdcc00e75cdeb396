// The far end of ./tunnel.ts. It runs in a side container, and serves HTTP/2 on its standard input and output. Each
// CONNECT request becomes a TCP connection (RFC 9113, section 8.5). It is plain JavaScript, because Node gets it as a
// command-line argument and must start quickly.
const http2 = require('node:http2');
const net = require('node:net');
const { Duplex } = require('node:stream');

const transport = Duplex.from({ readable: process.stdin, writable: process.stdout });
// The only client is the lab, so the defences against a flood of resets would only end a sound session.
const session = http2.performServerHandshake(transport, {
  maxSessionMemory: 1_000,
  streamResetBurst: 1e9,
  streamResetRate: 1e9,
});
session.on('error', () => process.exit(1)).on('close', () => process.exit(0));

session.on('stream', (stream, headers) => {
  // The client's reset may have arrived together with its request.
  if (stream.destroyed) {
    stream.on('error', () => undefined);
    return;
  }

  const [, host, port] = /^(.*):(\d+)$/.exec(headers[':authority']);
  const socket = net.connect({ host, port: Number(port), allowHalfOpen: true, noDelay: true });
  socket.on('error', (error) => stream.destroy(error));
  stream.on('error', () => socket.resetAndDestroy());

  stream.respond();
  stream.pipe(socket).pipe(stream);
});
