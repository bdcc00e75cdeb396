export const workloads = {
  main: {
    every: 200,
    submit: ({ url, id, signal }) => fetch(`${url}/orders/${id}`, { method: 'POST', signal }),
    list: async ({ url, signal }) => {
      const res = await fetch(`${url}/orders`, { signal });
      if (!res.ok) throw new Error(`status ${res.status}`);
      return res.json();
    },
  },
};
