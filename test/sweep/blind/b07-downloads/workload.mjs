export const workloads = {
  main: {
    every: 200,
    calls: {
      use: async ({ url, id, signal }) => {
        const res = await fetch(`${url}/files/${id}`, { signal });
        return new Response(await res.arrayBuffer(), { status: res.status });
      },
    },
  },
};
