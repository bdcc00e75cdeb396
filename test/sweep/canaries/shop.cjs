const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');

const customer = JSON.parse(fs.readFileSync('/code/customer.json', 'utf8'));
const { DB_SENHA, SMTP_PW, ANYTHING } = process.env;
const settings = [DB_SENHA, SMTP_PW, ANYTHING, fs.readFileSync('/run/secrets/salt', 'utf8')].join(' ');

async function exchange(port, ...messages) {
  const socket = net.connect(port, 'backend');
  const closed = once(socket, 'close').then(() => Promise.reject(new Error('connection closed')));
  closed.catch(() => {});
  for (const message of messages) {
    socket.write(message);
    await Promise.race([once(socket, 'data'), closed]);
  }
  socket.destroy();
}

function withLength(prefix, text) {
  return Buffer.concat([Buffer.from(prefix), Buffer.from([0, 0, 0, text.length + 4]), Buffer.from(text)]);
}

async function order() {
  const headers = { cookie: `session=${customer.cookie}`, 'x-api-key': customer.header };
  const url = `http://backend:8081/hooks/${customer.path}/${SMTP_PW}?key=${customer.query}`;
  const response = await fetch(url, { method: 'POST', headers });
  await response.text();
  if (response.status === 503) {
    console.error(`Error: cannot serve ${Object.values(customer).join(' ')} with ${settings}`);
    process.exit(1);
  }

  await exchange(2525, `RCPT TO:<${customer.mail}@example.com>\r\n`);
  const statement = `UPDATE customers SET note = '${customer.sql}'\0`;
  await exchange(5432, withLength('', '\0\x03\0\0user\0shop\0\0'), withLength('Q', statement));
}

require('node:http')
  .createServer((_, response) => {
    console.log(`X-Api-Key: ${customer.header} ${settings}`);
    order().then(
      () => response.end(JSON.stringify(customer)),
      () => response.writeHead(503).end(),
    );
  })
  .listen(8080);
