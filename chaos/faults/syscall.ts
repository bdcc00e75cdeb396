/**
 * Defines the fault `syscall`, which uses strace to intercept a system call that a node makes on a file. The fault
 * either suspends the call and kills the node in the middle of it, or makes the call fail with an error. When the fault
 * is healed, a node that has ended is started again.
 */
import { z } from 'zod';
import { FILE_SYSCALLS } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import { nodesSchema } from '../core/fault-spec.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { requireCapability } from './parts/required-capability.ts';
import { createProcessFault } from './parts/process-fault.ts';

/** The schemas of the fault's options. */
export const SYSCALL_FIELDS = {
  nodes: nodesSchema,
  call: z.enum(FILE_SYSCALLS),
  file: z
    .string()
    .regex(
      /^\/[\w./*@+-]{1,500}$/,
      'must start with / and contain only letters, digits and /._@+-*, as in /data/*.log',
    )
    .describe(
      'The fault affects calls on the file with this path inside the node. A `*` matches any part of a name.',
    ),
  how: z
    .enum(['kill', 'EIO', 'ENOSPC'])
    .default('kill')
    .describe(
      '`kill` kills the node during the system call. `EIO` and `ENOSPC` make the call fail with that error.',
    ),
};

export const syscall: FaultKind<InferSpec<typeof SYSCALL_FIELDS>> = {
  name: 'syscall',
  label: 'system call',
  fields: SYSCALL_FIELDS,
  // The cluster must be able to intercept system calls.
  needs: 'syscalls',
  // The affected nodes count as stopped during the fault.
  effect: 'stopped',
  // A sweep repeats a recorded run many times, each time with one fault at one point. It tries these variants at each
  // recorded system call. Among all kinds of fault, the variants with a lower `rank` are tried first.
  sweepVariants: {
    'kill-in': {
      rank: 10,
      point: 'syscall',
      description: 'the service is killed during the system call',
      // Only some of the writes to a file carry data that the service has already acknowledged.
      repetitions: 5,
    },
    EIO: {
      rank: 16,
      point: 'syscall',
      fields: { how: 'EIO' },
      description: 'the system call fails with EIO',
    },
    ENOSPC: {
      rank: 17,
      point: 'syscall',
      fields: { how: 'ENOSPC' },
      description: 'the system call fails with ENOSPC',
    },
  },
  docs: {
    does:
      'Waits up to 8 s for the system call, and then kills the node or makes the ' +
      'call fail. A node that exits after the error is started again.',
    proof: 'strace has intercepted the system call.',
  },
  createExamples: (layout) => ({
    flush: { nodes: [layout.nodes[0]], call: 'fdatasync', file: '/var/lib/*/*/*/*.mdb' },
  }),
  create: (spec, cluster) => {
    // `inject` adds the nodes whose call strace has intercepted, and `checkStatus` reports that as the evidence.
    const interceptedNodes = new Set<string>();
    return createProcessFault(spec.nodes, cluster, {
      kind: 'syscall',
      // The node's name is appended to this text.
      descriptionPrefix: `strace: ${spec.how} at ${spec.call} on ${spec.file} of`,
      inject: async (node, time) => {
        const beganAt = time.getEpochMs();
        const wasIntercepted = await requireCapability(node.syscalls).injectFailure(spec, spec.how);
        if (wasIntercepted) interceptedNodes.add(node.name);
        return beganAt;
      },
      heal: async (node) => {
        await node.waitForRestart?.();
        await node.start();
        return Date.now();
      },
      checkStatus: (nodeName) => ({
        claim: `${nodeName} has called ${spec.call} on ${spec.file}`,
        holds: interceptedNodes.has(nodeName),
      }),
    });
  },
};
