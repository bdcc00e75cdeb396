/**
 * Defines the query and the response of `GET /api/lattice/log`, which lets clients audit what a node has written.
 *
 * A commit is a group of records that the node signs together, and the commit's statement is the data that it signs.
 * The node keeps its own commits in an append-only Merkle log, as in Certificate Transparency (RFC 6962).
 *
 * A checkpoint is the size and root hash of that log. It is published as a "signed note", which is a standard text
 * format for signed messages.
 */
import * as z from 'zod';
import { PeerId } from './fields.ts';

/** A query parameter that holds a positive integer in decimal notation. */
const positiveIntegerText = z
  .string()
  .regex(/^[1-9][0-9]{0,15}$/, 'must be a whole number of at least 1')
  .refine((text) => Number.isSafeInteger(Number(text)), 'must be below 2^53');

export const LogQuery = z.strictObject({
  size: positiveIntegerText
    .describe('Describes the log as it was when it had this many commits. Default: all commits.')
    .optional(),
  from: positiveIntegerText
    .describe('The size of an earlier checkpoint. Adds a consistency proof.')
    .optional(),
  sequence: positiveIntegerText
    .describe('The sequence number of a record that this node wrote. Adds an inclusion proof for its commit.')
    .optional(),
});

const Count = z.number().int().nonnegative();
/** The hashes that make up one Merkle proof. */
const ProofHashes = z.array(z.base64()).max(64);

export const LogResponse = z.object({
  success: z.literal(true),
  peer_id: PeerId,
  checkpoint: z
    .string()
    .describe('The name, size and root of the log, signed by the node (https://c2sp.org/tlog-checkpoint).'),
  verifier_key: z
    .string()
    .describe(
      'The public key that verifies the checkpoint, in the format that tools for signed notes accept.',
    ),
  size: Count.describe('The number of commits that the checkpoint covers.'),
  size_min: Count.describe('The smallest `size` and `from` for which the node still has proofs.'),
  consistency: z
    .object({
      from: Count.describe('The size of the earlier checkpoint.'),
      proof: ProofHashes.describe('The hashes of RFC 6962, section 2.1.2.'),
    })
    .optional()
    .describe('Proves that this log continues the earlier one. Present with `from`.'),
  inclusion: z
    .object({
      index: Count.describe('The position of the commit in the log, from 0.'),
      leaf_hash: z.base64().describe('SHA-256 of a zero byte and the commit’s statement.'),
      proof: ProofHashes.describe('The hashes of RFC 6962, section 2.1.1.'),
    })
    .optional()
    .describe('Proves that this log has the commit. Present with `sequence`.'),
});
export type LogResponse = z.infer<typeof LogResponse>;
