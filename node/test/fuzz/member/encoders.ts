/** The functions of the node that turn a message into bytes for a member, and how the lying node intercepts them. */
import { registerHooks } from 'node:module';
import type { Message } from '../../../lungs/http/noise/message.ts';
import { isPlainObject } from './boundary-values.ts';

/** Returns the message that is sent in place of the true one. */
type MessageFilter = (typeName: string, truth: unknown) => unknown;

interface Encoder {
  /** relative to node/ */
  readonly file: string;
  /** Returns the arguments with which the encoder is called in place of the true ones. */
  readonly mapArguments: (filter: MessageFilter, ...given: never[]) => readonly unknown[];
}

const filterByTag = (filter: MessageFilter, message: { readonly type: string }) => [
  filter(message.type, message),
];
const filterAs = (typeName: string) => (filter: MessageFilter, message: unknown) => [
  filter(typeName, message),
];

/** By the name of the function. encoders.test.ts fails if the node gets an encoder that is missing here. */
export const ENCODERS: Readonly<Record<string, Encoder>> = {
  encodeSyncRequest: { file: 'protocol/sync/codec.ts', mapArguments: filterByTag },
  encodeSyncResponseCooperatively: { file: 'protocol/sync/codec.ts', mapArguments: filterByTag },
  encodeBatch: {
    file: 'protocol/gossip/batch.ts',
    mapArguments: (filter, records: unknown, awaited: unknown) => {
      const batch = Object(filter('batch', { records, awaited }));
      return [batch.records, batch.awaited];
    },
  },
  encodeAcknowledgement: { file: 'protocol/gossip/batch.ts', mapArguments: filterAs('acknowledgement') },
  encodeRelayed: { file: 'protocol/gossip/batch.ts', mapArguments: filterAs('relayed') },
  encodeHeartbeat: { file: 'lungs/p2p/streams/heartbeats.ts', mapArguments: filterAs('beat') },
  encodeMembers: {
    file: 'lungs/p2p/peers/peer-exchange.ts',
    mapArguments: (filter, members: unknown) => [Object(filter('members', { members })).members],
  },
  encryptMessage: {
    file: 'lungs/http/noise/message.ts',
    mapArguments: (filter, key: unknown, number: unknown, message: Message) => [
      key,
      number,
      filterHttpMessage(filter, message),
    ],
  },
};

/** The JSON bodies of responses, each with a field by which it is recognized. The first match counts. */
const HTTP_BODIES = { 'http-status': 'peers', 'http-identity': 'listen_addrs', 'http-state': 'merkle_root' };

let activeFilter: MessageFilter | null = null;

/** Call this before any module of the node that has an encoder is loaded. */
export function interceptEncoders(): void {
  Reflect.set(globalThis, 'mapEncoderArguments', mapEncoderArguments);
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      const names = Object.keys(ENCODERS).filter((name) => url.endsWith(`/node/${ENCODERS[name]?.file}`));
      if (names.length === 0) return loaded;

      // An exported function is a live binding, so all importers see the assignment.
      const wrappers = names.map(
        (name) =>
          `{ const encode = ${name}; ${name} = (...given) => encode(...mapEncoderArguments('${name}', given)); }`,
      );
      const source = Buffer.from(loaded.source as string).toString();
      return { ...loaded, source: [source, ...wrappers].join('\n') };
    },
  });
}

/** From now on, every message passes this filter before it is encoded. */
export function setMessageFilter(filter: MessageFilter): void {
  activeFilter = filter;
}

function mapEncoderArguments(name: string, given: never[]): readonly unknown[] {
  const filter = activeFilter;
  if (filter === null) return given;

  // The filter calls the encoders too, to check the form of a message.
  activeFilter = null;
  try {
    return ENCODERS[name]?.mapArguments(filter, ...given) ?? given;
  } finally {
    activeFilter = filter;
  }
}

function filterHttpMessage(filter: MessageFilter, { head, body }: Message): Message {
  const isRequest = isPlainObject(head) && 'method' in head;
  if (isRequest) return { head: filter('http-request', head), body };

  const json: unknown = body[0] === '{'.charCodeAt(0) ? JSON.parse(Buffer.from(body).toString()) : null;
  const [typeName] = Object.entries(HTTP_BODIES).find(([, field]) => field in Object(json)) ?? [];
  // A response to an exchange keeps its true head, so that the lie in its body is read.
  if (typeName === undefined) return { head, body };

  const falseBody = Buffer.from(JSON.stringify(filter(typeName, json)));
  return { head: typeName === 'http-state' ? filter('http-response', head) : head, body: falseBody };
}
