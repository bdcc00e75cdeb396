import { identityFrom, silentLogger } from '../../../test/contract/lung-kit.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { Gossip } from './gossip.ts';
import { prependRecipients } from './recipients.ts';
import type { Libp2pStack } from '../libp2p/types.ts';

const [author, near, far] = [1, 2, 3].map((seed) => identityFrom(seed).id) as [NodeId, NodeId, NodeId];
const message = Uint8Array.of(1, 2, 3);

/** What a node with `near` and `far` in its mesh does with a message that `author` sent to these. */
function received(recipients: readonly NodeId[]) {
  const forwarded: string[] = [];
  const heard: Uint8Array[] = [];
  const gossip = Object.assign(new EventTarget(), {
    getMeshPeers: () => [author, near, far],
    reportMessageValidationResult: (id: string) => forwarded.push(id),
  });
  const stack = { services: { gossip } } as unknown as Libp2pStack;
  const onMessage = (_peer: NodeId, bytes: Uint8Array): void => {
    heard.push(bytes);
  };
  new Gossip(
    {
      stack,
      logger: silentLogger,
      onMessage,
      onSent: () => undefined,
      hasBoundedView: () => false,
      findConnection: () => null,
      onAcknowledged: () => undefined,
      onRefused: () => undefined,
    },
    { topic: 'test', streamTimeoutMs: 1_000 },
  );
  const detail = {
    propagationSource: author,
    msgId: 'one',
    msg: { topic: 'test', data: prependRecipients(recipients, message) },
  };
  gossip.dispatchEvent(new CustomEvent('gossipsub:message', { detail }));
  return { heard, forwarded };
}

describe('a gossip message', () => {
  it('is not forwarded when its author sent it to all neighbours', () => {
    expect(received([near, far])).toEqual({ heard: [message], forwarded: [] });
  });

  it('is forwarded when its author has no link to a neighbour', () => {
    expect(received([near])).toEqual({ heard: [message], forwarded: ['one'] });
  });
});
