const { connect, StringCodec } = require('nats');
const { log, serve } = require('./serve.cjs');

const codec = StringCodec();
void connect({ servers: 'server:5000', maxReconnectAttempts: -1, waitOnFirstConnect: true }).then((nats) => {
  void nats.closed().then((error) => error && log(error));
  nats.subscribe('echo', {
    callback: (error, message) => (error ? log(error) : message.respond(message.data)),
  });
  serve(async (id) => {
    await nats.request('echo', codec.encode(id), { timeout: 1000 });
  });
});
