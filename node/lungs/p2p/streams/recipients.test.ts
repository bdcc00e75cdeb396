import { identityFrom } from '../../../test/contract/lung-kit.ts';
import {
  isRecipient,
  extractGossipPayload,
  MAX_RECIPIENT_LIST_BYTES,
  prependRecipients,
} from './recipients.ts';

const members = Array.from({ length: 70 }, (_, i) => identityFrom(i + 1).id);
const message = Uint8Array.of(1, 2, 3);

describe('the recipients of a gossip message', () => {
  it('are named in front of it', () => {
    const bytes = prependRecipients(members.slice(0, 4), message);
    expect(extractGossipPayload(bytes)).toEqual(message);
    expect(members.filter((member) => isRecipient(member, bytes))).toEqual(members.slice(0, 4));
  });

  it('are not named when there are many, so that everybody forwards', () => {
    expect(prependRecipients(members.slice(0, 64), message)).toHaveLength(
      MAX_RECIPIENT_LIST_BYTES + message.length,
    );
    const bytes = prependRecipients(members, message);
    expect(bytes).toHaveLength(1 + message.length);
    expect(isRecipient(members[0] ?? identityFrom(1).id, bytes)).toBe(false);
  });

  it.each([[[]], [[1, 2, 3, 4]], [[65, ...Array.from({ length: 300 }, () => 0)]]])(
    'make no message of %j',
    (bytes) => {
      expect(extractGossipPayload(Uint8Array.from(bytes))).toBeNull();
    },
  );
});
