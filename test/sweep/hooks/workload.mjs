export const workloads = {
  pages: { clients: 1, every: 300, calls: { get: ({ url, signal }) => fetch(url, { signal }) } },
};
