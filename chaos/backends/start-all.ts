/** Starts nodes together. Every start has ended before this throws, so that the clean-up finds all nodes. */
export async function startAll(nodes: readonly { start(): Promise<unknown> }[]): Promise<void> {
  for (const started of await Promise.allSettled(nodes.map((node) => node.start())))
    if (started.status === 'rejected') throw started.reason;
}
