/** Holds a system call on a file and kills the node in it, or fails that call. At the heal, the node runs again. */
import { z } from 'zod';
import { FILE_CALLS } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import { nodes } from '../core/fault-spec.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { offered } from './parts/offered.ts';
import { onProcesses } from './parts/process.ts';

const fields = {
  nodes,
  call: z.enum(FILE_CALLS),
  file: z
    .string()
    .regex(/^\/[\w./*@+-]{1,500}$/, 'must be an absolute path of letters, digits and ._@+-*')
    .describe('its path in the node; * stands for any part of a name'),
  how: z
    .enum(['kill', 'EIO', 'ENOSPC'])
    .default('kill')
    .describe('kill the node while the call is held, or fail the call'),
};

export const syscall: FaultKind<InferSpec<typeof fields>> = {
  name: 'syscall',
  label: 'system call',
  fields,
  needs: 'syscalls',
  effect: 'stopped',
  sweepVariants: {
    'kill-in': { rank: 7, point: 'syscall', description: 'the node is killed in it' },
    EIO: { rank: 12, point: 'syscall', fields: { how: 'EIO' }, description: 'it fails with EIO' },
    ENOSPC: { rank: 13, point: 'syscall', fields: { how: 'ENOSPC' }, description: 'it fails with ENOSPC' },
  },
  docs: {
    does: 'Waits up to 5 s for the call. A node may end after an error, and is then started again.',
    proof: 'strace has seen the call.',
  },
  createExamples: ({ nodes: [first] }) => ({
    flush: { nodes: [first], call: 'fdatasync', file: '/var/lib/*/*/*/*.mdb' },
  }),
  create: (spec, cluster) => {
    const hit = new Set<string>();
    return onProcesses(spec.nodes, cluster, {
      kind: 'syscall',
      means: `strace: ${spec.how} at ${spec.call} on ${spec.file} of`,
      inject: async (node, time) => {
        const at = time.epochMs();
        if (await offered(node.syscalls).hit(spec, spec.how)) hit.add(node.name);
        return at;
      },
      heal: async (node) => {
        await node.awaitRestart?.();
        await node.start();
        return Date.now();
      },
      check: (node) => ({ claim: `${node} has made that call`, holds: hit.has(node) }),
    });
  },
};
