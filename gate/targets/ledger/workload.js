// Payments between three accounts, so large that the sites must ask each other for money. It names no fault.
const ACCOUNTS = ['ana', 'bia', 'caio'];
const ISSUED = 300_000;
/** by the URL of a process: its site and the token */
const known = new Map();

async function call({ url, node, signal }, path, body) {
  if (!known.has(url)) {
    const { site } = await (await fetch(`${url}/health`, { signal })).json();
    const { exitCode, output } = await node(`${site}-1`).exec(['cat', `/ledger/${site}/token`]);
    if (exitCode === 0) known.set(url, { site, token: output.trim() });
  }
  const { site, token } = known.get(url);
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const response = await fetch(url + path, {
    headers,
    signal,
    ...(body && { method: 'POST', body: JSON.stringify(body(site)) }),
  });
  if (response.status === 401) known.delete(url);
  if (response.status !== 200) throw new Error(`${path}: ${response.status} ${await response.text()}`);
  return response;
}

async function submit(context) {
  const [from, to] = [0, 1].map((i) => ACCOUNTS[(Math.floor(context.random * 3) + i) % 3]);
  const deadline = Math.floor(Date.now() / 1_000) + 10;
  const transfer = (site) => ({ id: `${site}.${deadline}.${context.id}`, from, to, amount: 10_000 });
  return (await (await call(context, '/transfers', transfer)).json()).outcome === 'settled';
}

async function settledAt(context, name) {
  const { host, port } = await context.node(name).endpoint();
  const text = await (await call({ ...context, url: `http://${host}:${port}` }, '/export')).text();
  const [, ...entries] = text.trim().split('\n');
  return entries
    .flatMap((line) => JSON.parse(line).operations.map(JSON.parse))
    .filter(({ outcome }) => outcome === 'settled')
    .map(({ id }) => id.replace(/^\w+\.\d+\./, ''));
}

export const workloads = {
  payments: {
    every: '300ms',
    submit,
    list: async (context) => [
      ...(await settledAt(context, 'north-1')),
      ...(await settledAt(context, 'south-2')),
    ],
  },
};

export const checks = {
  'money-is-conserved': async (context) => {
    const { accounts } = await (await call(context, '/accounts')).json();
    return accounts.reduce((sum, { balance }) => sum + balance, 0) === ISSUED;
  },
};
