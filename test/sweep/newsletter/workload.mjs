// Signs up once, which the store refuses a second time, and then sends letters with the account's token.
export async function setup({ url, signal }) {
  const token = `token-${crypto.randomUUID()}`;
  const response = await fetch(`${url}/accounts/${token}`, { signal });
  if (!response.ok) throw new Error(`the sign-up got the status ${response.status}`);
  return { token };
}

export const workloads = {
  letters: {
    every: 200,
    calls: { send: ({ url, setup: { token }, signal }) => fetch(`${url}/letters/${token}`, { signal }) },
  },
};
