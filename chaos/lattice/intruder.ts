/**
 * An intruder who reaches every port but has no cluster key. He sends each node requests that only members may send,
 * forged or unencrypted, while clients go on writing.
 */
import { say } from '../kernel/messages/message.ts';
import type { Message } from '../kernel/messages/message.ts';
import { randomBytes } from 'node:crypto';
import axios from 'axios';
import type { Member } from './workloads/member.ts';
import type { Stage } from './stage.ts';

const SYNC = '/api/lattice/sync';
const ANSWER_LIMIT_MS = 5_000;
/** A valid first message of the handshake, under a key of zeros. A mutant that accepts this key keeps it valid. */
const HELLO = Buffer.from('uADblD3olmapveQ942y4ozzHM5uYSSblL6ToreNqVn2HtdI2IQ/6k37/Ere/EWIX', 'base64');

/** Sends every forged request to this node, one after the other. */
export async function intrude(play: Stage, victim: Member): Promise<void> {
  for (const attempt of attempts()) await knock(play, victim, attempt);
}

interface Attempt {
  readonly what: Message;
  readonly body: Buffer;
}

/** One of each kind of sealed request (PROTOCOL.md, "HTTP between members"), and one without encryption. */
function attempts(): readonly Attempt[] {
  const ofKind = (kind: number, rest: Buffer): Buffer => Buffer.concat([Uint8Array.of(kind), rest]);
  return [
    {
      what: say('intruder.unencrypted'),
      body: Buffer.from('{"method":"GET","target":"/api/lattice/state"}'),
    },
    { what: say('intruder.wrong-key'), body: ofKind(1, HELLO) },
    { what: say('intruder.forged-handshake'), body: ofKind(2, randomBytes(256)) },
    { what: say('intruder.invented-session'), body: ofKind(3, randomBytes(96)) },
  ];
}

/** Records the answer, if there is one. The checker requires one answer from each node. */
async function knock({ history }: Stage, { node }: Member, attempt: Attempt): Promise<void> {
  const { what, body } = attempt;
  const at = history.now();
  try {
    const { status } = await axios.request({
      url: `${node.url}${SYNC}`,
      method: 'POST',
      headers: { 'content-type': 'application/octet-stream' },
      data: body,
      timeout: ANSWER_LIMIT_MS,
      proxy: false,
      maxRedirects: 0,
      responseType: 'arraybuffer',
      validateStatus: () => true,
    });
    history.add({ type: 'intrusion', node: node.name, what, status }, at);
  } catch {
    // A node that does not answer let nobody in.
  }
}
