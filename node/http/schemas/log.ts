/** The log of a node's own commits: what can be asked, and the answer. */
import * as z from 'zod';
import { PeerId } from './fields.ts';

const positive = z
  .string()
  .regex(/^[1-9][0-9]{0,15}$/, 'must be a whole number from 1 on')
  .refine((text) => Number.isSafeInteger(Number(text)), 'must be below 2^53');

export const LogQuery = z.strictObject({
  size: positive.describe('Answers for the log as it was with this many commits. Default: all.').optional(),
  from: positive.describe('The size of an earlier checkpoint. Adds a consistency proof.').optional(),
  sequence: positive
    .describe('The sequence of a record that this node wrote. Adds an inclusion proof for its commit.')
    .optional(),
});

const Count = z.number().int().nonnegative();
const Hashes = z.array(z.base64()).max(64);

export const LogResponse = z.object({
  success: z.literal(true),
  peer_id: PeerId,
  checkpoint: z
    .string()
    .describe('The name, size and root of the log, signed by the node (https://c2sp.org/tlog-checkpoint).'),
  verifier_key: z.string().describe('The key of the checkpoint, as tools for signed notes take it.'),
  size: Count.describe('The number of commits that the checkpoint covers.'),
  size_min: Count.describe('The smallest `size` and `from` for which the node still has proofs.'),
  consistency: z
    .object({
      from: Count.describe('The size of the earlier checkpoint.'),
      proof: Hashes.describe('The hashes of RFC 6962, section 2.1.2.'),
    })
    .optional()
    .describe('Proves that this log continues the earlier one. Present with `from`.'),
  inclusion: z
    .object({
      index: Count.describe('The position of the commit in the log, from 0.'),
      leaf_hash: z.base64().describe('SHA-256 of a zero byte and the commit’s statement.'),
      proof: Hashes.describe('The hashes of RFC 6962, section 2.1.1.'),
    })
    .optional()
    .describe('Proves that this log has the commit. Present with `sequence`.'),
});
export type LogResponse = z.infer<typeof LogResponse>;
