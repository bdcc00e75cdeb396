// Acknowledges webhooks, mails and PostgreSQL's simple queries.
const net = require('node:net');

const frame = (type, body) =>
  Buffer.concat([Buffer.from([type.charCodeAt(0), 0, 0, 0, body.length + 4]), Buffer.from(body)]);
const serve = (port, respond) =>
  net
    .createServer((socket) => socket.on('error', () => {}).on('data', (data) => socket.write(respond(data))))
    .listen(port);

require('node:http')
  .createServer((_, response) => response.end('ok'))
  .listen(8081);
serve(2525, () => '250 OK\r\n');
serve(5432, (data) => {
  const isStartUp = data[0] === 0;
  return Buffer.concat([isStartUp ? frame('R', '\0\0\0\0') : frame('C', 'UPDATE 1\0'), frame('Z', 'I')]);
});
