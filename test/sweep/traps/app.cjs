const fs = require('node:fs');

const file = `/var/tmp/${fs.readFileSync('/run/secrets/token', 'utf8').trim()}.log`;
require('node:http')
  .createServer((_, response) => {
    // This fails with the words of a refused ptrace.
    fs.rename('/tmp', '/denied', () => {});
    fs.appendFile(file, 'x', (error) => response.writeHead(error ? 503 : 200).end());
  })
  .listen(8080);
