// Publishes a price four times a second as server-sent events. (The bug is in app.cjs.)
const { serve } = require('/common/lib.cjs');

serve(9000, {
  'GET /events': ({ res }) => {
    res.writeHead(200, { 'content-type': 'text/event-stream' });
    const timer = setInterval(() => {
      if (res.writableLength > 65536) res.destroy();
      else res.write(`data: ${100 + Math.floor(Math.random() * 10)}\n\n`);
    }, 250);
    res.on('close', () => clearInterval(timer));
  },
});
