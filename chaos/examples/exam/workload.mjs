/**
 * Defines the client traffic for the example in this folder, which tests how third-party client libraries cope with
 * faults. The lab loads this file through ./library.yml.
 *
 * The workload `app` has a single call, `use`. That call sends an HTTP request to the application, which then uses the
 * library under test. The lab supplies the application's `url`, a unique `id` for the call, and a `signal` that cancels
 * the call.
 */
export const workloads = {
  app: {
    calls: {
      use: ({ url, id, signal }) => fetch(`${url}/${id}`, { signal }),
    },
  },
};
