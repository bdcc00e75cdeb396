/** Which part of a node a sample of V8's profiler belongs to. */

/** A call in a profile. */
export interface Frame {
  readonly name: string;
  /** path of the source file in the project, or `node:…`; empty for native code */
  readonly file: string;
}

export const SOCKET_WRITES = 'libp2p: writing to sockets';
const REST = 'the rest of the main thread';

/** The profiler's name for garbage collection. */
const GARBAGE_COLLECTION = '(garbage collector)';

/** The first pattern that fits a file decides. */
const LAYERS: readonly (readonly [layer: string, files: RegExp])[] = [
  ['HTTP', /^node\/http\/|^node_modules\/(express|router|body-parser)\/|^node:_http/],
  ['libp2p: gossipsub', /^node_modules\/@chainsafe\/libp2p-gossipsub\//],
  ['libp2p: yamux', /^node_modules\/@chainsafe\/libp2p-yamux\//],
  ['libp2p: Noise', /^node_modules\/@chainsafe\/libp2p-noise\/|^node\/lungs\/p2p\/noise-crypto/],
  ['libp2p: private network', /^node\/lungs\/p2p\/pnet\.ts/],
  ['libp2p: streams and events', /^node_modules\/(@libp2p|libp2p|@chainsafe|main-event)\//],
  ['heartbeats and health', /^node\/lungs\/p2p\/beats|^node\/protocol\/(contact|mode)\//],
  ['lungs', /^node\/lungs\//],
  ['signatures', /^node\/signing\/|signature[^/]*\.ts$/],
  ['storage: journal', /^node\/storage\/(journal|writing)/],
  ['storage: LMDB', /^node\/storage\/|^node_modules\/lmdb\//],
  ['Merkle trie and sketch', /^node\/protocol\/state\/(memory\/(merkle|trie|bucket|waiting)|merkle|sketch)/],
  [
    'records: encoding, decoding',
    /^node\/protocol\/(record-list|gossip\/batch|state\/(received|commit|author))/,
  ],
  ['records: merge', /^node\/protocol\/(state\/|upkeep\/admission)/],
  ['gossip, sessions, acknowledgements', /^node\/protocol\//],
  ['runtime', /^node\//],
];

/** Several layers use these files. */
const HELPERS = /^node\/protocol\/(codec|ids|pieces|state\/(record|kept-record|memory\/hash-words))\.ts/;

const WRITES = /^(writeBuffer|writev|write(Utf8|Latin1|Ascii|Ucs2)String)$/;

/**
 * The innermost call that belongs to a layer decides; helpers of no layer count for their caller.
 *
 * @param stack from the innermost call outwards
 */
export function layerOf(stack: readonly Frame[]): string {
  const innermost = stack[0]?.name ?? '';
  if (innermost === GARBAGE_COLLECTION) return 'garbage collection';
  for (const { file } of stack) {
    if (HELPERS.test(file)) continue;
    const layer = LAYERS.find(([, files]) => files.test(file))?.[0];
    if (layer !== undefined)
      return WRITES.test(innermost) && layer.startsWith('libp2p') ? SOCKET_WRITES : layer;
  }
  return REST;
}
