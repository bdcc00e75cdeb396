/** Examples for the OpenAPI document, by the id of the call. A test checks them against the schemas. */
const ROOT = '7d8b336117ce5a49491869b68d09949d8f9fbca7bbcebd6e73451aa2831c7835';
const VERSION = '0a3bb1c2f4de5a68790c1d2e3f405162738495a6b7c8d9eafb0c1d2e3f405162';
const NODE = '12D3KooWKyBUonGvD2LqC5CjjUbnnFGnH5WU9kQ5p5SaTeNAHTD7';
const value = { name: 'Ada' };
const entry = {
  key: 'user/ada',
  value,
  version: VERSION,
  author: NODE,
  timestamp: 1_767_225_600_000,
  conflict: false,
  siblings: [],
};
const written = { success: true, key: 'user/ada', version: VERSION, merkle_root: ROOT, acks: 1 };

export interface Example {
  readonly body?: unknown;
  /** of the first successful status */
  readonly answer?: unknown;
}

/** By the id of the call. */
export const EXAMPLES: Readonly<Record<string, Example>> = {
  getHealth: { answer: { status: 'healthy' } },
  getReadiness: { answer: { status: 'ready', reasons: [], warnings: [] } },
  getIdentity: { answer: { success: true, peer_id: NODE, listen_addrs: ['/ip4/127.0.0.1/tcp/9000'] } },
  listNodes: { answer: { success: true, nodes: ['http://127.0.0.1:8002'], count: 1 } },
  getState: {
    answer: {
      success: true,
      merkle_root: ROOT,
      state_size: 1,
      count: 1,
      next_cursor: null,
      entries: [entry],
    },
  },
  writeBatch: {
    body: {
      entries: [
        { key: 'user/ada', value },
        { key: 'user/bob', delete: true },
      ],
    },
    answer: {
      success: true,
      entries: [
        { key: 'user/ada', version: VERSION, created: true },
        { key: 'user/bob', version: VERSION, created: false },
      ],
      count: 2,
      merkle_root: ROOT,
      acks: 1,
    },
  },
  getKey: { answer: { success: true, ...entry } },
  putKey: { body: { value }, answer: written },
  deleteKey: { answer: written },
  writeEntry: { body: { key: 'user/ada', value }, answer: written },
  deletePrefix: {
    body: { prefix: 'session/' },
    answer: { success: true, entries: [], count: 0, merkle_root: ROOT, acks: 1, next_after: null },
  },
  switchLung: { answer: { success: true, forced_mode: 'HTTP', sync_mode: 'P2P' } },
  certifyMembers: { answer: { success: true, admitted: 5 } },
};
