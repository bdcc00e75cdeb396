// memjs 1.3.2: a call never ends if the server closes the connection instead of answering, although its timeout is
// 0.5 s. Run `npm install memjs`, and then this file. Exit code 1: the call is still open after 10 s.
const { createServer } = require('node:net');
const memjs = require('memjs');

const server = createServer((socket) => socket.once('data', () => socket.end())).listen(
  0,
  '127.0.0.1',
  () => {
    const end = () => process.exit(0);
    memjs.Client.create(`127.0.0.1:${server.address().port}`).get('key').then(end, end);
    setTimeout(() => process.exit(1), 10_000);
  },
);
