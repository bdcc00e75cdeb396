// https://github.com/fauna/fauna-js/pull/181: the client goes on using its HTTP/2 session after that has ended.
const fs = require('node:fs');
const http2 = require('node:http2');

const cert = () => fs.readFileSync('/srv/db/cert.pem');

exports.listen = () => {
  const server = http2.createSecureServer({ cert: cert(), key: fs.readFileSync('/srv/db/key.pem') });
  server.on('request', (_request, response) => response.end('42')).listen(5000);
};

exports.app = ({ bug, log }) => {
  const connect = () => http2.connect('https://server:5000', { ca: cert() }).on('error', log);
  let shared = null;

  return {
    use: async () => {
      if (!bug && (shared?.closed || shared?.destroyed)) shared = null;
      shared ??= connect();
      const session = shared;

      using _timeout = setTimeout(() => session.destroy(new Error('no response in 5 s')), 5000);
      const body = await session.request({ ':path': '/answer' }).toArray();
      if (body.join('') !== '42') throw new Error('incomplete response');
    },
  };
};
