import { skipSlowPeers, type OutboundStream } from './slow-peers.ts';

it('still sends control messages to a slow peer', () => {
  const [streams, sent] = [new Map<string, OutboundStream>(), [] as number[]];
  skipSlowPeers(streams, 1_000);
  const stream: OutboundStream = {
    rawStream: { writeBufferLength: 1_001 },
    pushPrefixed: ({ byteLength }) => void sent.push(byteLength),
  };
  streams.set('peer', stream);
  expect(() => stream.pushPrefixed({ byteLength: 300 })).toThrow('too slowly');
  stream.pushPrefixed({ byteLength: 40 });
  expect(sent).toEqual([40]);
});
