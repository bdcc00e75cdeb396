/**
 * What the lab does with the example gateway: Ana orders payments to Bia, and the lab then reads from the ledger what
 * was really paid. The gateway's own records are never consulted, because they show every payment only once.
 */
const AMOUNT_CENTAVOS = 25_000;

export const workloads = {
  payment: { clients: 2, every: '300ms', submit: orderPayment, list: listPaidOrders },
};

function orderPayment({ url, id, signal }) {
  const payment = { reference: id, from: 'ana', to: 'bia', amount: AMOUNT_CENTAVOS };
  return fetch(`${url}/payments`, { method: 'POST', body: JSON.stringify(payment), signal });
}

/** Lists how often the ledger has paid each order. */
async function listPaidOrders(context) {
  const settledTransfers = await readSettledTransfers(context);
  const transfersByReference = Map.groupBy(settledTransfers, ({ id }) => parseReference(id));

  return Array.from(transfersByReference, ([reference, transfers]) => ({
    id: reference,
    processed: transfers.length,
    evidence: transfers.map(formatTransfer).join(' + '),
  }));
}

/** The name in a transfer's id is the reference of its order, to which the original gateway adds a suffix. */
function parseReference(id) {
  return id
    .split('.')
    .at(-1)
    .replace(/--[0-9a-f]{4}$/, '');
}

async function readSettledTransfers({ node, signal }) {
  const ledger = node('ledger');
  const { output: token } = await ledger.exec(['cat', '/ledger/north/token']);
  const { host, port } = await ledger.endpoint();

  const headers = { authorization: `Bearer ${token.trim()}` };
  const response = await fetch(`http://${host}:${port}/export`, { headers, signal });
  if (!response.ok) throw new Error(`the ledger's export has the status ${response.status}`);

  // The first line is the head of the chain. Each further line is an entry, whose operations are JSON texts.
  const [, ...entryLines] = (await response.text()).trim().split('\n');
  const operations = entryLines
    .flatMap((line) => JSON.parse(line).operations)
    .map((text) => JSON.parse(text));
  return operations.filter(({ outcome }) => outcome === 'settled');
}

/** The text has no words, because the report shows it in English and in Portuguese. */
function formatTransfer({ id, from, to, amount }) {
  return `R$ ${amount / 100} ${from} → ${to} (${id})`;
}
