export const workloads = {
  pages: { clients: 1, every: 1_500, calls: { get: ({ url, signal }) => fetch(url, { signal }) } },
};
