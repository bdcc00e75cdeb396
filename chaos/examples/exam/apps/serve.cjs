// Answers each request when `use` has ended: with 200, or with 503 and its error.
const { createServer } = require('node:http');

exports.log = (error) => console.error(`error: ${error.message || error.code}`);
exports.serve = (use) =>
  createServer(({ url }, response) => {
    use(url.slice(1)).then(
      () => response.end(),
      (error) => response.writeHead(503).end(String(error)),
    );
  }).listen(8080);
