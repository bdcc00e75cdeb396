// Keeps a schema and one account on its disk, and notifies its subscribers of each new letter.
const fs = require('node:fs');
const http = require('node:http');

const subscribers = new Set();

function createOnce(file, content) {
  if (fs.existsSync(file)) return 409;
  fs.writeFileSync(file, content);
  return 200;
}

http
  .createServer(({ url }, response) => {
    const [, route, argument] = url.split('/');
    if (route === 'subscribe') {
      subscribers.add(response);
      response.on('close', () => subscribers.delete(response)).write('ready\n');
      return;
    }

    if (route === 'schema') response.statusCode = createOnce('/data/schema', '');
    if (route === 'accounts') response.statusCode = createOnce('/data/account', argument);
    if (route === 'letters') {
      const isAuthorized =
        fs.existsSync('/data/account') && fs.readFileSync('/data/account', 'utf8') === argument;
      if (isAuthorized) for (const subscriber of subscribers) subscriber.write('letter\n');
      else response.statusCode = 401;
    }
    response.setHeader('connection', 'close').end();
  })
  .listen(5000);
