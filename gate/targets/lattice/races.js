// A conditional write, and a plain one with `w`. The sweep tells them apart by that field.
async function write({ url, signal, setup: token }, method, key, headers = {}) {
  const response = await fetch(`${url}/api/lattice/state/${key}`, {
    method,
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json', ...headers },
    body: method === 'PUT' ? JSON.stringify({ value: key }) : undefined,
    signal,
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${key}: ${response.status} ${text}`);
  return response.headers.get('etag');
}

export async function setup({ node }) {
  const { output } = await node('node-1').exec(['cat', '/run/aethel/api.token']);
  return output.trim();
}

const calls = {
  create: (call) => write(call, 'PUT', call.id, { 'if-none-match': '*' }),
  replace: async (call) => {
    await write(call, 'PUT', `${call.id}?w=all`);
    await write(call, 'DELETE', call.id);
  },
};

export const workloads = { keys: { every: '100ms', calls } };
