/**
 * Node's own server with a constant answer, the size of a write's answer. It shows the minimum cost of HTTP and TLS.
 *
 *   node bench/cluster/constant-server.ts PORT [FILE]    with a file of certificate and key, it speaks TLS 1.3
 */
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';

const BODY = 'x'.repeat(450);
const [port, file] = process.argv.slice(2);

const answer: http.RequestListener = (request, response) => {
  request.resume().on('end', () => response.end(BODY, 'latin1'));
};
const pem = file === undefined ? null : readFileSync(file);
const server =
  pem === null
    ? http.createServer(answer)
    : https.createServer({ cert: pem, key: pem, minVersion: 'TLSv1.3' }, answer);
// The load generator keeps its connections while it measures others.
server.keepAliveTimeout = 0;
server.listen(Number(port), '127.0.0.1', () => console.log('listening'));
