export const workloads = {
  main: {
    every: 200,
    calls: { use: ({ url, id, signal }) => fetch(`${url}/visits/${id}`, { signal }) },
  },
};
