# The smallest project in which a sweep finds a bug: the shop repeats a charge whose response was lost.
x-node: &node { image: '${RUNNER_IMAGE}', init: true }
services:
  shop:
    <<: *node
    depends_on: [bank]
    command:
      - node
      - -e
      - |
        async function pay(body) {
          await (await fetch('http://bank/rates')).text();
          const charge = () => fetch('http://bank/charges', { method: 'POST', body });
          return (await charge().catch(charge)).status;
        }
        require('http').createServer(async (request, response) => {
          const body = await require('stream/consumers').text(request).catch(() => '');
          if (request.method === 'POST') return response.writeHead(await pay(body).catch(() => 503)).end();
          response.end(await fetch('http://bank/charges').then((charges) => charges.text(), () => ''));
        }).listen(80);
  bank:
    <<: *node
    command:
      - node
      - -e
      - |
        const charges = [];
        require('http').createServer(async (request, response) => {
          const body = await require('stream/consumers').text(request).catch(() => '');
          if (body !== '') charges.push(body);
          response.end(request.method === 'GET' && request.url === '/charges' ? JSON.stringify(charges) : 'ok');
        }).listen(80);
