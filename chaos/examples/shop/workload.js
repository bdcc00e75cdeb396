// What the shop's customers do. It names no fault.
const order = (ref) => ({
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify({ ref }),
});

exports.workloads = {
  orders: {
    clients: 8,
    every: '200ms',
    submit: ({ url, id }) => fetch(`${url}/orders`, order(id)),
    list: async ({ url }) =>
      (await (await fetch(`${url}/orders`)).json()).map(({ ref, shipped }) => ({
        id: ref,
        processed: shipped,
      })),
    calls: { browse: ({ url }) => fetch(`${url}/products`) },
  },
};
