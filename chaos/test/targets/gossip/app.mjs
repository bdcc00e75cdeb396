/** Sends numbered datagrams to the named peer, and logs those that it misses. Without a name, it is a web server. */
import { createSocket } from 'node:dgram';
import { createServer, get } from 'node:http';

const peer = process.argv[2];
if (peer === undefined) createServer((_, response) => response.end()).listen(8080);
else {
  let [sent, heard] = [0, Infinity];
  const socket = createSocket('udp4').bind(7946);
  socket.on('message', (data) => {
    if (!/^\d+$/.test(String(data))) console.log('garbage');
    if (Number(data) > heard + 1) console.log('missed');
    heard = Number(data);
  });
  setInterval(() => {
    socket.send(String((sent += 1)), 7946, peer, () => undefined);
    if (peer === 'a')
      get('http://a:8080', { agent: false }, (answer) => answer.resume()).on('error', () => undefined);
  }, 250);
}
