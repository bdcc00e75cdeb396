/**
 * Sample request and response bodies, which document.ts includes in the OpenAPI document of the HTTP API. A test
 * validates the samples against the schemas.
 */

const SAMPLE_MERKLE_ROOT = '7d8b336117ce5a49491869b68d09949d8f9fbca7bbcebd6e73451aa2831c7835';
const SAMPLE_VERSION = '0a3bb1c2f4de5a68790c1d2e3f405162738495a6b7c8d9eafb0c1d2e3f405162';
const SAMPLE_NODE_ID = '12D3KooWKyBUonGvD2LqC5CjjUbnnFGnH5WU9kQ5p5SaTeNAHTD7';
const SAMPLE_VALUE = { name: 'Ada' };
const SAMPLE_ENTRY = {
  key: 'user/ada',
  value: SAMPLE_VALUE,
  version: SAMPLE_VERSION,
  author: SAMPLE_NODE_ID,
  timestamp: 1_767_225_600_000,
  conflict: false,
  siblings: [],
};
const SAMPLE_WRITE_RESPONSE = {
  success: true,
  key: 'user/ada',
  version: SAMPLE_VERSION,
  merkle_root: SAMPLE_MERKLE_ROOT,
  acks: 3,
  confirmed: true,
};

/** The sample bodies of one API call. */
export interface CallExample {
  /** The request body. */
  readonly body?: unknown;
  /** The body of a successful response. */
  readonly response?: unknown;
}

/** The samples by the `id` that the call has in calls.ts. */
export const EXAMPLES: Readonly<Record<string, CallExample>> = {
  getHealth: { response: { status: 'healthy' } },
  getReadiness: { response: { status: 'ready', reasons: [], warnings: [] } },
  getIdentity: {
    response: {
      success: true,
      peer_id: SAMPLE_NODE_ID,
      listen_addrs: ['/ip4/127.0.0.1/tcp/9000'],
      time: 1_790_000_000_000,
    },
  },
  listNodes: { response: { success: true, nodes: ['http://127.0.0.1:8002'], count: 1 } },
  getState: {
    response: {
      success: true,
      merkle_root: SAMPLE_MERKLE_ROOT,
      state_size: 1,
      count: 1,
      next_cursor: null,
      entries: [SAMPLE_ENTRY],
    },
  },
  writeBatch: {
    body: {
      entries: [
        { key: 'user/ada', value: SAMPLE_VALUE },
        { key: 'user/bob', delete: true },
      ],
    },
    response: {
      success: true,
      entries: [
        { key: 'user/ada', version: SAMPLE_VERSION, created: true },
        { key: 'user/bob', version: SAMPLE_VERSION, created: false },
      ],
      count: 2,
      merkle_root: SAMPLE_MERKLE_ROOT,
      acks: 3,
      confirmed: true,
    },
  },
  getKey: { response: { success: true, ...SAMPLE_ENTRY } },
  putKey: { body: { value: SAMPLE_VALUE }, response: SAMPLE_WRITE_RESPONSE },
  deleteKey: { response: SAMPLE_WRITE_RESPONSE },
  writeEntry: { body: { key: 'user/ada', value: SAMPLE_VALUE }, response: SAMPLE_WRITE_RESPONSE },
  writeGroup: {
    body: {
      writes: [
        { key: 'owner', value: 'ada', headers: { 'if-none-match': '*' } },
        { key: 'user/bob', delete: true },
      ],
    },
  },
  deletePrefix: {
    body: { prefix: 'session/' },
    response: {
      success: true,
      entries: [],
      count: 0,
      merkle_root: SAMPLE_MERKLE_ROOT,
      acks: 3,
      confirmed: true,
      next_after: null,
    },
  },
  // A lung is one of a node's two transports. The node has been told to use HTTP, but has not switched yet.
  switchLung: { response: { success: true, forced_mode: 'HTTP', sync_mode: 'P2P' } },
  certifyMembers: { response: { success: true, admitted: 5 } },
};
