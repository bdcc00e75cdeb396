/** Like a driver with an idle connection and no listener for its errors. */
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import type { Adapter } from '../../../workloads/adapter/adapter-types.ts';

let idle: Socket | undefined;

export const adapter = {
  read: async () => null,
  write: async ({ node }) => {
    idle ??= connect(node.endpoint())
      .resume()
      .on('close', () => idle?.emit('error', new Error('connection lost')));
    return true;
  },
} satisfies Adapter;
