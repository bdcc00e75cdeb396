export const workloads = {
  app: { calls: { use: ({ url, id, signal }) => fetch(`${url}/${id}`, { signal }) } },
};
