/** The services of ./compose.yml. */
import { execSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import https from 'node:https';
import net from 'node:net';

const role = process.argv[2];

if (role === 'store') {
  net.createServer((socket) => socket.on('error', () => undefined).end('tea')).listen(8000);
  net.createServer().listen(9229, '127.0.0.1');
  createSocket('udp4').bind(7946);
}

if (role === 'web') {
  const pem = execSync(
    'cd /tmp; openssl req -x509 -newkey ed25519 -nodes -subj /CN=web -keyout k -out c; cat k c',
  );
  https
    .createServer({ key: pem, cert: pem }, ({ url }, response) => {
      if (url !== process.env['PAGE']) {
        response.writeHead(404).end();
        return;
      }
      net
        .connect(8000, 'store')
        .once('data', (product) => response.end(product))
        .on('error', () => response.destroy());
    })
    .listen(8080);
}
