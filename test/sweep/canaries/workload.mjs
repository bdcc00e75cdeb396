import { readFileSync } from 'node:fs';

const customer = readFileSync(new URL('customer.json', import.meta.url), 'utf8');

async function order({ url, signal }) {
  try {
    const response = await fetch(`${url}/orders`, { signal });
    return await response.json();
  } catch (error) {
    throw new Error(`${error.message} for ${customer} with ${process.env.ONLY_IN_JOB}`, { cause: error });
  }
}

export const workloads = { orders: { clients: 1, every: 200, calls: { order } } };
