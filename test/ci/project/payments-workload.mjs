export const workloads = {
  payments: {
    submit: ({ url, id }) => fetch(url, { method: 'POST', body: id }),
    list: async ({ url }) => (await fetch(url)).json(),
  },
};
